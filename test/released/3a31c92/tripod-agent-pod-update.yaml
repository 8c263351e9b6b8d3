apiVersion: v1
data:
  update.json: eyJrZXkiOnsia2luZCI6IkRlcGxveW1lbnQiLCJuYW1lc3BhY2UiOiJwYXkiLCJuYW1lIjoibGVkZ2VyIn0sInVpZCI6Indvcmtsb2FkLXVpZCIsImRlc2lyZWQiOnsibWFuaWZlc3QiOnsiYXBpVmVyc2lvbiI6ImFwcHMvdjEiLCJraW5kIjoiRGVwbG95bWVudCJ9LCJwb2xpY3kiOnsibWV0aG9kIjoiSW5QbGFjZSIsImRyYWluU2Vjb25kcyI6NX0sInNoYXJlIjp7InJldmlzaW9uIjoyLCJncm91cFBlcmNlbnQiOjUwfSwiY2FuZGlkYXRlIjp7InNwZWMiOnt9fX0sImRlcGVuZGVuY2llc1JlYWR5Ijp0cnVlLCJiYXNlIjp7InNvdXJjZSI6InNvdXJjZS12MSIsInZlcnNpb24iOiJ2MSIsInNwZWMiOnsibWV0YWRhdGEiOnt9LCJzcGVjIjp7ImNvbnRhaW5lcnMiOlt7Im5hbWUiOiJhcGkiLCJpbWFnZSI6ImxlZGdlcjp2MSIsInJlc291cmNlcyI6e319XX19fSwiY2FuZGlkYXRlIjp7InNvdXJjZSI6InNvdXJjZS12MiIsInZlcnNpb24iOiJ2MiIsInNwZWMiOnsibWV0YWRhdGEiOnt9LCJzcGVjIjp7ImNvbnRhaW5lcnMiOlt7Im5hbWUiOiJhcGkiLCJpbWFnZSI6ImxlZGdlcjp2MiIsInJlc291cmNlcyI6e319XX19fSwic2hhcmUiOnsicmV2aXNpb24iOjIsImdyb3VwUGVyY2VudCI6NTB9LCJoZWxkIjp0cnVlLCJpblBsYWNlIjp0cnVlLCJzdHJhdGVneSI6eyJ0eXBlIjoiUm9sbGluZ1VwZGF0ZSJ9LCJsYWJlbHNQZW5kaW5nIjp0cnVlLCJwcmVwYXJlZCI6dHJ1ZSwic3RhdGUiOnsiaWQiOiI1ZjNjIiwib3JpZ2luIjoidjEiLCJzcGxpdCI6eyJtYWluIjoibWFpbi0xIn0sInNlcmlhbCI6NCwic3dpdGNoZWRUbyI6InYyIiwic2NhbGVkVG8iOjN9LCJ3aXRoZHJhd2FsIjp7ImRlYWRsaW5lIjoiMjAyNi0xMS0yMVQxMDowMDowMFoiLCJjYW5kaWRhdGUiOiJ2MiJ9fQ==
kind: Secret
metadata:
  labels:
    app.kubernetes.io/component: pod-update
    app.kubernetes.io/name: tripod-agent
  managedFields:
  - apiVersion: v1
    fieldsType: FieldsV1
    fieldsV1:
      f:data:
        .: {}
        f:update.json: {}
      f:metadata:
        f:labels:
          .: {}
          f:app.kubernetes.io/component: {}
          f:app.kubernetes.io/name: {}
    manager: unknown
    operation: Update
    time: "2026-12-30T20:14:18Z"
  name: tripod-pod-update-e5534c9281b204b3
  namespace: tripod-system
