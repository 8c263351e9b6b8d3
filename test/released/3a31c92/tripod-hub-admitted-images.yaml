data:
  revision: H4sIAAAAAAAA/6SPsU7EMAyG3+WfA6igY/DEwDOwnDqY1FwDaWrFaSUU5d1RjgE6n7xYlj5//18RFr6IgSqiTBfJtA+gv/3FZn48PdPp47ZBc1jfP8WXq+tVNK7fi6Ryz6r28OsDnSt83KxINtAZtm5lvhswOhRZNHKRTrOGN8kW1gTCld8HOHyFNIH+/YaDqfiOZNEYPBvoqfUou+Qcpl78oKxIvMjR3RyUi5/7OW0xtrGNrf0EAAD//0j3XJQ6AQAA
metadata:
  labels:
    tripod.dev/history: placement-uid
  name: tripod-admitted-placement-uid
  namespace: pay
  ownerReferences:
  - apiVersion: tripod.dev/v1alpha1
    kind: Placement
    name: ledger
    uid: placement-uid
type: tripod.dev/revision.v1
