# Three nodes with one volume each, secured by one secret. README.md in this folder explains its use.

# Lists all pods in DNS. They must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: balsa
  labels: { app: balsa }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: balsa }
  ports:
    # Without appProtocol, Istio expects plain text at a port of this name.
    - { name: http, port: 8091, appProtocol: https }
---
# Routes clients to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: balsa-client
  labels: { app: balsa }
spec:
  selector: { app: balsa }
  ports:
    - { name: http, port: 8091, appProtocol: https }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: balsa
  labels: { app: balsa }
spec:
  serviceName: balsa
  replicas: 3
  # After a full outage, no pod is ready until a majority is back, so pods must not wait for each other.
  # A rollout then continues although a pod with a lower number is down: run `balsa health` first.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: balsa }
  template:
    metadata:
      labels: { app: balsa }
    spec:
      # 5 s of preStop, and BALSA_GRACE_PERIOD for the node to give up its vote and shut down.
      terminationGracePeriodSeconds: 40
      # Kubernetes would add BALSA_CLIENT_PORT and the like to the environment, where the node reads its settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: balsa } }
      # Only zones: the scheduler ignores all of these rules for a machine that lacks the label of one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: balsa } }
      containers:
        - name: balsa
          image: balsa
          imagePullPolicy: IfNotPresent
          # Listens on IPv6 only if the pod's primary address needs it: a host without IPv6 cannot listen on [::].
          command:
            - /bin/sh
            - -c
            - |
              case "$POD_IP" in *:*) host="[::]" ;; *) host=0.0.0.0 ;; esac
              BALSA_HTTP="${BALSA_HTTP:-$host:8091}" exec balsa "$@"
            - sh
          args: [serve, --auto, balsa, --peer, "dns:balsa:8091"]
          env:
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: BALSA_SECRET
              valueFrom: { secretKeyRef: { name: balsa, key: secret } }
            # The root file system is read-only, and /tmp with it.
            - { name: TMPDIR, value: "/data" }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # terminationGracePeriodSeconds, less the time of preStop.
            - name: BALSA_GRACE_PERIOD
              value: "35s"
            # The service names that clients use.
            - name: BALSA_ALLOWED_HOST
              value: "balsa-client,balsa-client.$(NAMESPACE),balsa-client.$(NAMESPACE).svc,balsa-client.$(NAMESPACE).svc.cluster.local"
          # Keeps serving until the service has dropped the terminating pod.
          lifecycle:
            preStop:
              exec: { command: ["sleep", "5"] }
          # A node may wait 30 s for its network before it listens, and opening a large store takes time.
          startupProbe:
            httpGet: { path: /livez, port: 8091, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 150
          # Tolerant: restarting a node does not fix a slow disk.
          livenessProbe:
            httpGet: { path: /livez, port: 8091, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Tolerates 30 s: the largest deletion can stall all nodes at once for 10 s.
          readinessProbe:
            httpGet: { path: /readyz, port: 8091, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 16
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
# Two of three nodes must run, so at most one is evicted at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: balsa
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: balsa }
---
# Besides TLS and authentication: only pods that carry the label `balsa-client` reach the HTTP port, and only nodes
# reach each other. Needs a network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: balsa
spec:
  podSelector:
    matchLabels: { app: balsa }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: balsa }
      ports:
        - { port: 8091 }
        - { port: 8092 }
    - from:
        - podSelector:
            matchLabels: { balsa-client: "true" }
      ports:
        - { port: 8091 }
