# Any worker may run any step, so all of them share this volume. Name a storageClassName that several nodes can mount.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: coppice-data
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: coppice-work
spec:
  replicas: 2
  # An old worker drains only when a new one is ready.
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app: coppice-work}
  template:
    metadata:
      labels: {app: coppice-work}
      # The cluster autoscaler would end a drain after ten minutes, whatever the grace period below. It now leaves these pods' nodes alone.
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}
    spec:
      # A drain is killed after this time, so it must exceed your longest step.
      terminationGracePeriodSeconds: 86400
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001 # lets the image's user write to the volume
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: work
          image: registry.example.com/coppice:VERSION
          # The lease outlasts a failover of the database.
          args: [work, --config, /etc/coppice/pipelines, --reload, --grace, none, --lease, 60s, --health, ":8081"]
          ports:
            - {name: health, containerPort: 8081}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
          env:
            - name: COPPICE_DATABASE_URL
              valueFrom:
                secretKeyRef: {name: coppice, key: database-url}
          # The variables that your pipelines list in "secrets".
          envFrom:
            - secretRef: {name: coppice-pipelines, optional: true}
          resources:
            requests: {cpu: 500m, memory: 256Mi} # depends on your programs
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: pipelines, mountPath: /etc/coppice/pipelines, readOnly: true}
            - {name: data, mountPath: /var/lib/coppice}
            - {name: tmp, mountPath: /tmp} # for the programs' control files
      volumes:
        - name: pipelines
          configMap: {name: coppice-pipelines, defaultMode: 0555} # executable, for programs beside the files
        - name: data
          persistentVolumeClaim: {claimName: coppice-data}
        - name: tmp
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coppice-work
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: coppice-work}
