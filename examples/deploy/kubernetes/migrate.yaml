apiVersion: batch/v1
kind: Job
metadata:
  name: coppice-migrate
spec:
  backoffLimit: 6
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: migrate
          image: registry.example.com/coppice:VERSION
          args: [migrate, up]
          env:
            - name: COPPICE_DATABASE_URL
              valueFrom:
                secretKeyRef: {name: coppice, key: database-url}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
