apiVersion: apps/v1
kind: Deployment
metadata:
  name: coppice-api
spec:
  replicas: 2
  selector:
    matchLabels: {app: coppice-api}
  template:
    metadata:
      labels: {app: coppice-api}
    spec:
      # More than the preStop pause and the 20 seconds that requests get to finish.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: serve
          image: registry.example.com/coppice:VERSION
          # List every name by which clients reach the server. Probes use the pod's address, which is always allowed.
          args: [serve, --listen, ":8080", --allow-host, coppice-api, --allow-host, jobs.example.com]
          env:
            - name: COPPICE_DATABASE_URL
              valueFrom:
                secretKeyRef: {name: coppice, key: database-url}
            - name: COPPICE_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: {name: coppice, key: admin-token}
          ports:
            - {name: http, containerPort: 8080}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5 # it waits 3 seconds for the database
          lifecycle:
            preStop:
              sleep: {seconds: 5} # until the Service sends no more requests
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: Service
metadata:
  name: coppice-api
spec:
  selector: {app: coppice-api}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coppice-api
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: coppice-api}
