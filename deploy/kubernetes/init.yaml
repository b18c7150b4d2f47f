# Creates the cluster. At each later kubectl apply it finds the cluster, and changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: kvorum-init
spec:
  # The image of a Job cannot be changed, so it must be gone before an upgrade.
  ttlSecondsAfterFinished: 60
  template:
    metadata:
      labels: {app.kubernetes.io/name: kvorum-init}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: init
          image: kvorum
          args:
            - cluster
            - init
            # The Service kvorum has no pods before the cluster exists.
            - --endpoint=https://kvorum-0.kvorum-nodes:8080
            - --secret-file=/secret/kvorum.secret
            - --timeout=10m
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: kvorum}
