{apiVersion: v1, kind: Service, metadata: {namespace: default, name: db}, spec: {selector: {app: db}, ports: [{port: 5432}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {namespace: default, name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: postgres
        image: shop/databases:1
        volumeMounts: [{name: data, mountPath: /data}]
        command: [sh, -c]
        args:
        - |
          test -d /data/pg || { initdb -D /data/pg -U postgres -A trust --locale C --no-sync && echo 'host all all all trust' >> /data/pg/pg_hba.conf; }
          postgres -D /data/pg -k '' -h '*' -c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=64MB -c min_wal_size=32MB &
          trap "kill -INT $!" TERM
          wait; wait
  volumeClaimTemplates:
  - metadata: {name: data, annotations: {muster/backup-every: never}}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
# The log has a line for each transaction.
apiVersion: v1
kind: Pod
metadata: {namespace: default, name: client}
spec:
  nodeName: cp-1
  containers:
  - name: client
    image: shop/databases:1
    env: [{name: PGHOST, value: db}, {name: PGUSER, value: postgres}, {name: PGCONNECT_TIMEOUT, value: "2"}]
    command: [sh, -c]
    args:
    - |
      until psql -qc 'begin' -c 'create table accounts (id int primary key, balance int, name text); alter table accounts alter name set storage plain' \
        -c "insert into accounts select i, 0, repeat(md5(i::text), 58) from generate_series(1, 500000) i" -c 'commit' 2>/dev/null; do sleep 1; done
      while sleep 0.2; do
        echo 'update accounts set balance = balance + 1 where id = (select 1 + (random() * 499999)::int) returning id \watch 0.1' |
          psql -qAt -d 'keepalives_idle=2 tcp_user_timeout=5000' 2>/dev/null
      done
---
apiVersion: v1
kind: Pod
metadata: {namespace: kube-system, name: rsync-w-1}
spec:
  nodeName: w-1
  hostNetwork: true
  securityContext: {runAsUser: 0}
  volumes:
  - {name: volumes, hostPath: {path: /var/lib/muster-volumes}}
  - {name: copy, hostPath: {path: /var/lib/copy, type: DirectoryOrCreate}}
  containers:
  - name: rsync
    image: shop/databases:1
    volumeMounts: [{name: volumes, mountPath: /var/lib/muster-volumes}, {name: copy, mountPath: /copy}]
    command: [sh, -c, 'printf "reverse lookup = no\n[copy]\npath = /copy\nread only = no\nuid = 0\ngid = 0\n" > /etc/rsyncd.conf; exec rsync --daemon --no-detach']
---
apiVersion: v1
kind: Pod
metadata: {namespace: kube-system, name: rsync-w-2}
spec:
  nodeName: w-2
  hostNetwork: true
  securityContext: {runAsUser: 0}
  volumes:
  - {name: volumes, hostPath: {path: /var/lib/muster-volumes}}
  - {name: copy, hostPath: {path: /var/lib/copy, type: DirectoryOrCreate}}
  containers:
  - name: rsync
    image: shop/databases:1
    volumeMounts: [{name: volumes, mountPath: /var/lib/muster-volumes}, {name: copy, mountPath: /copy}]
    command: [sh, -c, 'printf "reverse lookup = no\n[copy]\npath = /copy\nread only = no\nuid = 0\ngid = 0\n" > /etc/rsyncd.conf; exec rsync --daemon --no-detach']
