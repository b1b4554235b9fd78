# One party, alice, whose address in cluster.json is mpc-a.example.org:8001. docs/deploy/services.md says how to use this file.
apiVersion: v1
kind: ConfigMap
metadata:
  name: alice-settings
data:
  # The address in cluster.json belongs to the load balancer, so the pod needs `listen`.
  # The console and the monitor stay inside the pod. `kubectl port-forward` reaches them.
  # Keep `backup.folder` also with "to": null. It may get backups of the peers, and the default folder is read-only here.
  settings.json: |
    {
      "listen": "0.0.0.0:8001",
      "approval": "policy",
      "console": { "address": "127.0.0.1:9001", "signIn": true },
      "monitor": "127.0.0.1:9561",
      "backup": { "to": "recovery.pub.pem", "folder": "/var/lib/ecdsa-mpc/backups" },
      "audit": { "facts": true }
    }
---
# This Service gives the pod its name inside Kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: alice
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: ecdsa-mpc, app.kubernetes.io/instance: alice }
  ports: [{ name: peers, port: 8001, targetPort: peers }]
---
# The other parties dial this Service. It must pass TCP through: the parties check each other's certificates.
apiVersion: v1
kind: Service
metadata:
  name: alice-peers
spec:
  type: LoadBalancer
  # The addresses of the other parties.
  loadBalancerSourceRanges: [192.0.2.0/24]
  # A probe that is late must not keep peers away.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: ecdsa-mpc, app.kubernetes.io/instance: alice }
  ports: [{ name: peers, port: 8001, targetPort: peers }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: alice
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: ecdsa-mpc, app.kubernetes.io/instance: alice }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 8001, protocol: TCP }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: alice
spec:
  # A party is one process with one state folder. Never raise this number.
  replicas: 1
  serviceName: alice
  # The volume has the party's shares.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: ecdsa-mpc, app.kubernetes.io/instance: alice }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ecdsa-mpc, app.kubernetes.io/instance: alice }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The period is longer than the daemon's stopTimeout plus 5 s.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: prepare
          # Built from examples/docker. Name the image in your own registry by its digest.
          image: &image registry.example.org/ecdsa-mpc:0.8.0
          # An empty volume may be a lost one, so the operator must recover the party or call it new. fsGroup can open the files to the group.
          command:
            - sh
            - -ec
            - |
              trap 'exit 1' TERM
              if [ ! -d /var/lib/ecdsa-mpc/alice ]; then
                echo 'There is no state folder. Recover it, or for a new party create the file /var/lib/ecdsa-mpc/new'
              fi
              until [ -d /var/lib/ecdsa-mpc/alice ]; do
                if rm /var/lib/ecdsa-mpc/new 2>/dev/null; then
                  ecdsa-mpc init --state /var/lib/ecdsa-mpc/alice --settings settings.json
                else
                  sleep 1
                fi
              done
              mkdir -p -m 700 /var/lib/ecdsa-mpc/backups
              chmod -R go= /var/lib/ecdsa-mpc/alice
          workingDir: /etc/ecdsa-mpc
          env: &env
            - { name: ECDSA_MPC_SELF, value: alice }
            - { name: ECDSA_MPC_PASSPHRASE_FILE, value: /etc/ecdsa-mpc/passphrase }
          volumeMounts: &mounts
            - { name: files, mountPath: /etc/ecdsa-mpc, readOnly: true }
            - { name: state, mountPath: /var/lib/ecdsa-mpc }
          resources: &resources
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
      containers:
        - name: daemon
          image: *image
          command: [node, --disallow-code-generation-from-strings, --disable-proto=delete, --disable-sigusr1, --no-addons, /usr/local/bin/ecdsa-mpc]
          args: [serve, --state, /var/lib/ecdsa-mpc/alice, --settings, settings.json]
          workingDir: /etc/ecdsa-mpc
          env: *env
          ports: [{ name: peers, containerPort: 8001 }]
          volumeMounts: *mounts
          resources: *resources
          securityContext: *confined
          # The probes run in the container, because httpGet cannot reach a loopback address. None depends on a peer.
          startupProbe:
            # Any answer will do: a restart does not renew a certificate that has expired.
            exec: &answers
              command: [node, -e, "fetch('http://127.0.0.1:9561/healthz').then(() => process.exit(0))"]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            exec: *answers
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 4
          readinessProbe:
            exec:
              command: [node, -e, "fetch('http://127.0.0.1:9561/healthz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
            periodSeconds: 15
            timeoutSeconds: 10
      volumes:
        - name: files
          projected:
            # 0440. The daemon refuses secrets with the default mode.
            defaultMode: 288
            sources:
              - configMap: { name: alice-settings }
              - configMap: { name: alice-cluster }
              - secret:
                  name: alice
                  items:
                    - { key: passphrase, path: passphrase }
                    - { key: rootCA.pem, path: certs/rootCA.pem }
                    - { key: alice-cert.pem, path: certs/alice-cert.pem }
                    - { key: alice-key.pem, path: certs/alice-key.pem }
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
