apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
spec:
  replicas: 3
  serviceName: kvorum-nodes
  # No node is ready alone, so none may wait for the one before it.
  podManagementPolicy: Parallel
  # DNS caches may have a pod's old address for 30 s. An update waits for that, too.
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: kvorum}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kvorum}
    spec:
      automountServiceAccountToken: false
      # Their variables would begin with KVORUM_, as settings do.
      enableServiceLinks: false
      # A node needs at most 10 s to hand over its leadership and finish its requests.
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kvorum}
        # With DoNotSchedule no pod would start on machines without a zone.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kvorum}
      containers:
        - name: kvorum
          image: kvorum
          args:
            - serve
            - --name=$(POD)
            # The first three, also in a larger cluster.
            - --join=kvorum-0.$(DOMAIN):7080,kvorum-1.$(DOMAIN):7080,kvorum-2.$(DOMAIN):7080
            - --advertise-peer=$(POD).$(DOMAIN):7080
            - --listen=:8080
            - --peer-listen=:7080
            # The volume itself belongs to root, so the node could not make it private.
            - --data=/data/node
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: kvorum-nodes.$(NAMESPACE).svc}
            # Pods have this label since Kubernetes 1.35. Without it the node has no zone.
            - name: KVORUM_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: KVORUM_SECRET_FILE, value: /secret/kvorum.secret}
            # For commands under kubectl exec.
            - {name: KVORUM_ENDPOINT, value: "https://localhost:8080"}
            - {name: TMPDIR, value: /data}
          ports:
            - {name: api, containerPort: 8080}
            - {name: peer, containerPort: 7080}
          # After a lost volume a node serves at once, but no other may stop before it has its
          # replicas again. A restart would not speed that up, so it may take a day.
          startupProbe:
            httpGet: {scheme: HTTPS, port: api, path: /v1/health/replicated}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 43200
          readinessProbe:
            httpGet: {scheme: HTTPS, port: api, path: /v1/health/ready}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {scheme: HTTPS, port: api, path: /v1/health/live}
            timeoutSeconds: 5
            failureThreshold: 6
          # A node finds its limit of memory, and uses about a quarter of it for data.
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: kvorum}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kvorum}
