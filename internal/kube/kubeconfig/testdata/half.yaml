apiVersion: v1
clusters:
- name: demo
  cluster: null
contexts:
- name: demo
users:
- name: other
  user: {token: t}
