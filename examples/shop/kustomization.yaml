namespace: shop
resources: [namespace.yaml, database.yaml, web.yaml]
secretGenerator:
- name: db
  literals: [POSTGRES_PASSWORD=replace-this-password]
