topics:
  - name: orders
    partitions: 2
users:
  - name: billing
    password_env: BILLING_PASSWORD
    topics: [orders]
    read: true
    write: true
schemas:
  - subject: orders-value
    text: '"string"'
