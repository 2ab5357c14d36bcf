# Adds Balsa to an API and its workers without downtime: see "The first deploy" in docs/operate/deploys.md.
# Switch to this file only if the app has never run Balsa. Otherwise its Service would hide the running voters, and the
# new pods would create a second cluster. An app that runs Balsa with kubernetes-app.yaml keeps that file.
#
# 1. Merge this file into your manifests. Keep the names and selectors of your Deployments, and the Service that takes
#    your users' requests.
# 2. Add the label balsa-cluster in the same change as the image with Balsa. A labelled pod without Balsa would block the
#    founding.
# 3. Leave capacity for three more pods in your machines and quotas: they start while all old pods serve. They may come
#    from either Deployment.
# 4. Create the secret as README.md shows, and apply the manifests. If an earlier attempt is stuck, first run
#    `kubectl rollout undo` for it.
# 5. Once the cluster runs, lower maxSurge to 1, so that later deploys start one node at a time.
#
# With BALSA_EXPECT=1, use maxSurge: 1 from the start, and apply one Deployment after the other has finished.

# Lists only the pods with Balsa, ready or not. Its name and its selector stay for good.
apiVersion: v1
kind: Service
metadata:
  name: shop-balsa
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { balsa-cluster: shop }
  ports:
    - { name: balsa, port: 8091 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop-api
spec:
  replicas: 3
  # The first three pods with Balsa must start together. An old pod stops only when a new one is ready.
  strategy:
    rollingUpdate: { maxSurge: 3, maxUnavailable: 0 }
  selector:
    matchLabels: { app: shop-api }
  template:
    metadata:
      # Add balsa-cluster in the same change as the image with Balsa, and not to the selector above.
      labels: { app: shop-api, balsa-cluster: shop }
    spec:
      # close() may wait for a successor until 5 s before the kill. Add what the app needs before close().
      terminationGracePeriodSeconds: 45
      # The data survives only while a majority of the voters does.
      # With matchLabelKeys, the pods that a deploy is about to remove do not count. It needs Kubernetes 1.31.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: shop-api } }
                matchLabelKeys: [pod-template-hash]
            # The pods of the other Deployment vote too.
            - weight: 50
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: shop-worker } }
      # Only zones: the scheduler ignores all of these rules for a machine that lacks the label of one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: shop-api } }
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: shop-api
          image: shop-api
          # Continuous backups, without which the data ends with the pods. README.md creates this ConfigMap.
          envFrom:
            - configMapRef: { name: shop-backups, optional: true }
          env:
            - name: BALSA_SECRET
              valueFrom: { secretKeyRef: { name: shop-balsa, key: secret } }
            # The pods use this port and the next one.
            - { name: BALSA_PEER, value: "dns:shop-balsa:8091" }
            - { name: BALSA_DATA, value: "/data/node" }
            # terminationGracePeriodSeconds, less the time of preStop.
            - { name: BALSA_GRACE_PERIOD, value: "40s" }
            - { name: PORT, value: "3000" }
          # For Balsa; add what the app needs. A CPU limit slows the hand-over: see docs/operate/deploys.md.
          resources:
            requests: { cpu: 250m, memory: 384Mi }
          # The app listens only after auto() has resolved: the cluster could then lose any one voter.
          # A stalled store does not fail this probe. One that calls Balsa must tolerate 30 s of failures.
          readinessProbe:
            tcpSocket: { port: 3000 }
            periodSeconds: 1
          # Keeps serving while the pod is removed from the app's Service.
          lifecycle:
            preStop:
              exec: { command: ["sleep", "5"] }
          volumeMounts:
            - { name: data, mountPath: /data }
      volumes:
        - { name: data, emptyDir: {} }
---
# The workers join the same cluster, with the same label, secret and peers. Omit this part if the app has none.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop-worker
spec:
  replicas: 2
  strategy:
    rollingUpdate: { maxSurge: 3, maxUnavailable: 0 }
  selector:
    matchLabels: { app: shop-worker }
  template:
    metadata:
      labels: { app: shop-worker, balsa-cluster: shop }
    spec:
      terminationGracePeriodSeconds: 40
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: shop-worker } }
                matchLabelKeys: [pod-template-hash]
            - weight: 50
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: shop-api } }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: shop-worker } }
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: shop-worker
          image: shop-worker
          # Continuous backups, without which the data ends with the pods. README.md creates this ConfigMap.
          envFrom:
            - configMapRef: { name: shop-backups, optional: true }
          env:
            - name: BALSA_SECRET
              valueFrom: { secretKeyRef: { name: shop-balsa, key: secret } }
            - { name: BALSA_PEER, value: "dns:shop-balsa:8091" }
            - { name: BALSA_DATA, value: "/data/node" }
            - { name: BALSA_GRACE_PERIOD, value: "40s" }
          resources:
            requests: { cpu: 250m, memory: 384Mi }
          # A worker has no port of its own. The probe tolerates 30 s, because a large deletion stalls all nodes.
          readinessProbe:
            httpGet: { path: /readyz, port: 8091, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 16
          volumeMounts:
            - { name: data, mountPath: /data }
      volumes:
        - { name: data, emptyDir: {} }
---
# Draining machines evicts one pod at a time. It replaces any other budget for these pods.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop-balsa
spec:
  # One less than the replicas of both Deployments together.
  minAvailable: 4
  selector:
    matchLabels: { balsa-cluster: shop }
