data:
  revision: H4sIAAAAAAAA/0SOwWrDMBAF/+Wd1ZbE9KJbW+dQCARCY6hLDkLexqKytGhlQzH69yJTyHXY2TcrMk3sTSaB/lph2HWUxMUADcMsT8sOCj8uDNBoiX38nShkKAiThV6RiL2zRqCbUq4KcaGU3PD/0PpZMiWpl8FMG4XEOY8PO1yLAptsx4rD7H31bQzf7namxdWMTbzvPm5NnoYbJeh9URDjMzSa7vzWnvrXw+HYXI7Pl/702X50+/eXHuUvAAD//5xaTNPlAAAA
immutable: true
metadata:
  labels:
    tripod.dev/history: placement-uid
  name: tripod-revision-a33b32dc7956a96e31b180aa6a653b8e
  namespace: pay
  ownerReferences:
  - apiVersion: tripod.dev/v1alpha1
    kind: Placement
    name: ledger
    uid: placement-uid
type: tripod.dev/revision.v1
