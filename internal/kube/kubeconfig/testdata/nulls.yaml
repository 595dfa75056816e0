apiVersion: v1
clusters: null
contexts: []
current-context: ""
kind: Config
preferences: {}
users:
