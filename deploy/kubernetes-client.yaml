# A pod for `meridian sql` and `meridian admin`, beside kubernetes.yaml. The pods of the servers have
# no client key. A forwarded port does not work, because clients use the advertised names.
#
#   scripts/certificates.sh ./certificates client operator
#   kubectl create secret generic meridian-operator --from-file=./certificates/ca.crt \
#       --from-file=./certificates/operator.crt --from-file=./certificates/operator.key
#   kubectl apply -f deploy/kubernetes-client.yaml
#   kubectl exec -it meridian-client -- meridian sql --connect meridian-0.meridian:7100 \
#       --tls-cert operator.crt --tls-key operator.key --tls-ca ca.crt
apiVersion: v1
kind: Pod
metadata:
  name: meridian-client
  labels: {app: meridian-client}
spec:
  terminationGracePeriodSeconds: 1
  enableServiceLinks: false
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: client
      image: meridian:latest
      imagePullPolicy: IfNotPresent
      command: [sleep, infinity]
      workingDir: /certificates
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: certificates, mountPath: /certificates, readOnly: true}
  volumes:
    - name: certificates
      secret:
        secretName: meridian-operator
        defaultMode: 0440
