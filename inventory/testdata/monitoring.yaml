apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
addons:
  monitoring:
    retention: 30d
    size: 50Gi
    mail: [ops@example.org]
    mailServer: smtp.example.org:587
    mailFrom: cluster@example.org
    mailUser: cluster
    webhook: https://alerts.example.org/hook
    watchdog: secret
    ca: |
      -----BEGIN CERTIFICATE-----
      MIIBeTCCAR+gAwIBAgIUUXhOLrimg9TUWo0dakx6YNeWi8YwCgYIKoZIzj0EAwIw
      EjEQMA4GA1UEAwwHRXhhbXBsZTAeFw0yNjEyMjYwMTUwMjdaFw0zNjEyMjMwMTUw
      MjdaMBIxEDAOBgNVBAMMB0V4YW1wbGUwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
      AARb2OIlSLSdLlyi2n5duXdqf4qoP26Tp/DTo4Jm/Yx91qnlohgrj3c24IcduSE8
      OVlZ0c872IjmEzOuu43elwCto1MwUTAdBgNVHQ4EFgQULeRlkixXW+830KSUmAzT
      RAh4wP4wHwYDVR0jBBgwFoAULeRlkixXW+830KSUmAzTRAh4wP4wDwYDVR0TAQH/
      BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiAkCLxeJWhlGfW7GIFMHAXLLjHTbQaK
      oQTZhu9WvUBnRQIhAJFokfQn14WUyvUfMwwt2qa1yWwYv4y231Am3szZ+1fV
      -----END CERTIFICATE-----
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
