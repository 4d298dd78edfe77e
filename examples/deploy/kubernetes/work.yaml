apiVersion: apps/v1
kind: Deployment
metadata:
  name: coppice-work
spec:
  replicas: 2
  selector:
    matchLabels: {app: coppice-work}
  template:
    metadata:
      labels: {app: coppice-work}
    spec:
      # More than 2 * grace + kill_after + lease.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: work
          image: registry.example.com/coppice:VERSION
          args: [work, --config, /etc/coppice/coppice.yaml, --health, ":8081"]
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
          resources:
            requests: {cpu: 500m, memory: 256Mi} # depends on your programs
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/coppice, readOnly: true}
            - {name: tmp, mountPath: /tmp} # for the programs' control files
      volumes:
        - name: config
          configMap: {name: coppice-work}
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
