# Runs three nodes on Kubernetes, with TLS.
#
#   deploy/kubernetes-certificates.sh ./certificates 1 2 3 4 5 | kubectl apply -f -
#   kubectl apply -f deploy/kubernetes.yaml
#   kubectl rollout status statefulset/meridian
#   kubectl patch configmap meridian -p '{"data":{"founder":"none"}}'     # see ConfigMap
#
# The first command gives node numbers and certificates to five pods, so this works too:
#
#   kubectl scale statefulset/meridian --replicas 5
#
# Before you apply this file again, write the current `founder` and `replicas` into it.
# kubernetes-client.yaml has a pod for `meridian sql` and `meridian admin`. Programs written for
# Cloud Spanner connect to meridian-api:9010.
#
# `docker build -t meridian .` builds the image; push it to a registry that your cluster can use,
# and set its name below.
#
# The clock is `cluster`: the pods keep the time together, and need no time source. A rolling update
# cannot change to it. For a universe with another clock, keep that in MERIDIAN_CLOCK, or see
# "Changing the clock" in docs/operate/clocks.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: meridian
  labels: {app: meridian}
data:
  # The number of the node that creates the universe if its volume is empty. Set this to "none" once
  # the cluster serves. Otherwise, if this node loses its volume while no other node answers, it
  # creates a second universe. Replace it with `meridian admin replace-node` instead.
  founder: "1"
---
# Gives each pod a DNS name, which nodes and clients connect to.
apiVersion: v1
kind: Service
metadata:
  name: meridian
  labels: {app: meridian}
spec:
  clusterIP: None
  # Nodes become ready only after they have found each other, so their names must be published
  # before.
  publishNotReadyAddresses: true
  selector: {app: meridian}
  ports:
    - {name: meridian, port: 7100}
    - {name: http, port: 8100}
---
# The Cloud Spanner API of the ready pods.
apiVersion: v1
kind: Service
metadata:
  name: meridian-api
  labels: {app: meridian}
spec:
  selector: {app: meridian}
  # A read-write transaction exists only in the server that began it, so all connections of a
  # client must go to one pod. One day is the longest time that Kubernetes accepts.
  sessionAffinity: ClientIP
  sessionAffinityConfig:
    clientIP: {timeoutSeconds: 86400}
  ports:
    - {name: spanner, port: 9010, targetPort: spanner}
---
# Allows one voluntary disruption at a time, because two of three nodes are a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: meridian
  labels: {app: meridian}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: meridian}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: meridian
  labels: {app: meridian}
spec:
  serviceName: meridian
  replicas: 3
  # Start all pods at once: after a power cut, no node is ready before a majority runs, so starting
  # one after another would never end. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: meridian}
  template:
    metadata:
      labels: {app: meridian}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8100"
        prometheus.io/path: /metrics
    spec:
      # Longer than --drain-seconds, because the node hands over its leaderships after SIGTERM.
      terminationGracePeriodSeconds: 45
      # Kubernetes would set variables such as MERIDIAN_SERVICE_HOST.
      enableServiceLinks: false
      # The server does not use the API of Kubernetes, through which a token might read the Secret.
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      # Run each node on its own machine, and in its own zone if there are several.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: meridian}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: meridian}
      containers:
        - name: meridian
          image: meridian:latest
          imagePullPolicy: IfNotPresent
          command: ["/bin/bash", "-euc"]
          args:
            - |
              read -ra numbers </certificates/numbers
              node=${numbers[${POD_NAME##*-}]:-}
              if [ -z "$node" ] || [ ! -f /key/node.key ]; then
                echo "$POD_NAME has no node number or no key" >&2
                echo "add a number with kubernetes-certificates.sh, then delete this pod" >&2
                exit 2
              fi
              found=false
              [ "$FOUNDER" != "$node" ] || found=true
              exec meridian server --node "$node" --init="$found" \
                --advertise "$POD_NAME.meridian.$POD_NAMESPACE.svc.cluster.local:7100" \
                --zone "${POD_ZONE:-$POD_NAME}" \
                --tls-cert "/certificates/n$node.crt" --tls-key /key/node.key
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Since version 1.35, Kubernetes copies this label from the pod's machine.
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FOUNDER
              valueFrom: {configMapKeyRef: {name: meridian, key: founder}}
            - {name: MERIDIAN_LISTEN, value: "0.0.0.0:7100"}
            - {name: MERIDIAN_HTTP, value: "0.0.0.0:8100"}
            - {name: MERIDIAN_SPANNER_LISTEN, value: "0.0.0.0:9010"}
            - {name: MERIDIAN_DATA, value: /var/lib/meridian/data}
            - {name: MERIDIAN_CLOCK, value: cluster}
            - {name: MERIDIAN_TLS_CA, value: /certificates/ca.crt}
            - {name: MERIDIAN_LOG, value: json}
            - name: MERIDIAN_JOIN
              value: "meridian-0.meridian:7100,meridian-1.meridian:7100,meridian-2.meridian:7100"
          ports:
            - {name: meridian, containerPort: 7100}
            - {name: http, containerPort: 8100}
            - {name: spanner, containerPort: 9010}
          # A new node serves no pages until it has joined the universe.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 4
            failureThreshold: 300
          # Checks the process only: a restart does not help against a lost majority or a lost clock
          # bound.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 4
            failureThreshold: 6
          # Checks that the node knows the leaders of its groups, holds its leases, and has a clock
          # bound.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/meridian}
            - {name: spill, mountPath: /tmp}
            - {name: certificates, mountPath: /certificates, readOnly: true}
            # The container sees only its own key. Kubernetes does not update such a mount, and need
            # not: a renewal changes only the certificate.
            - {name: keys, mountPath: /key/node.key, subPathExpr: $(POD_NAME).key, readOnly: true}
      volumes:
        # Large sorts and joins write up to --query-disk-mib (16 GiB) here.
        - name: spill
          emptyDir: {sizeLimit: 17Gi}
        - name: certificates
          configMap: {name: meridian-certificates}
        - name: keys
          secret:
            secretName: meridian-keys
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app: meridian}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
