# Three servers on Kubernetes, without an operator.  See doc/tasks/kubernetes.md.

# Gives each pod its name, such as db-0.db-members.  A pod is ready only after it has reached the
# others, so the names must resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: db-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: db}
  ports: [{name: postgresql, port: 5432}]
---
# For drivers that take only one host.  Any ready pod will do, since followers relay.  A request to
# cancel a statement must reach the same pod as the session.
apiVersion: v1
kind: Service
metadata:
  name: db
spec:
  sessionAffinity: ClientIP
  selector: {app: db}
  ports: [{name: postgresql, port: 5432}]
---
# Draining a machine leaves a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: db
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: db}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  serviceName: db-members
  replicas: 3
  # By default the second pod would wait for the first, which cannot become ready alone.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      automountServiceAccountToken: false
      # Time for the leader to switch over, and for the checkpoint of the shutdown.
      terminationGracePeriodSeconds: 300
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: db}
      containers:
        - name: postgres
          image: registry.example.com/raft_pg:1.1
          args: [-c, "raft_pg.http_listen=*:8008"]
          ports: [{name: postgresql, containerPort: 5432}, {name: http, containerPort: 8008}]
          envFrom:
            - secretRef: {name: db}
          env:
            - name: RAFT_NODE
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: RAFT_MEMBERS
              value: db-0=db-0.db-members,db-1=db-1.db-members,db-2=db-2.db-members
            # Change this to the range of the cluster's pod addresses.
            - name: RAFT_NETWORK
              value: 10.244.0.0/16
            - name: RAFT_RELAY_ROLES
              value: app_user
            - name: POSTGRES_DB
              value: app
          # A rolling update waits for this.  Copying a large database may take a day.  Only the image's
          # script knows whether the init scripts are complete.
          startupProbe:
            exec:
              command: [raft-entrypoint.sh, health, "25"]
            periodSeconds: 5
            timeoutSeconds: 30
            failureThreshold: 20000
          # A pod that is cut off or far behind leaves the service "db".  An election is too short for that.
          readinessProbe:
            httpGet: {port: http, path: "/readiness?lag=30s"}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          # Only a server that hangs is restarted.  A restart would not bring a majority back.
          # The recovery after a backend's crash does not answer either, so allow five minutes.
          livenessProbe:
            httpGet: {port: http, path: /liveness}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 30
          resources:
            requests: {cpu: "1", memory: 1Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql}
            - {name: initdb, mountPath: /docker-entrypoint-initdb.d, readOnly: true}
            - {name: shm, mountPath: /dev/shm}
      volumes:
        - name: initdb
          configMap: {name: db-initdb}
        - name: shm
          emptyDir: {medium: Memory, sizeLimit: 256Mi}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
