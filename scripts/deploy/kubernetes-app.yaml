# An app that embeds Balsa with auto(). README.md in this folder has the app, and explains this file's use.
# For an app that already runs without Balsa, use kubernetes-running-app.yaml.

# Lists all pods in DNS. They must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: shop-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  # Never narrow it while the app runs: new pods that see no voter create a second cluster.
  selector: { app: shop }
  ports:
    - { name: balsa, port: 8091 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  # One pod at a time: an old pod stops only when a new one is ready.
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # close() may wait for a successor until 5 s before the kill. Add what the app needs before close().
      terminationGracePeriodSeconds: 40
      # The data survives only while a majority of the voters does.
      # With matchLabelKeys, the pods that a deploy is about to remove do not count. It needs Kubernetes 1.31.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: shop } }
                matchLabelKeys: [pod-template-hash]
      # Only zones: the scheduler ignores all of these rules for a machine that lacks the label of one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: shop } }
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: shop
          image: shop
          # Continuous backups, without which the data ends with the pods. README.md creates this ConfigMap.
          envFrom:
            - configMapRef: { name: shop-backups, optional: true }
          env:
            - name: BALSA_SECRET
              valueFrom: { secretKeyRef: { name: shop-balsa, key: secret } }
            # The pods use this port and the next one.
            - { name: BALSA_PEER, value: "dns:shop-peers:8091" }
            - { name: BALSA_DATA, value: "/data/node" }
            # The same as terminationGracePeriodSeconds.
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
          volumeMounts:
            - { name: data, mountPath: /data }
      volumes:
        - { name: data, emptyDir: {} }
---
# Draining machines evicts one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: shop }
