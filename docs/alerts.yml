# Alert rules for Prometheus to begin with. docs/operate/monitoring.md explains the metrics.
groups:
  - name: ecdsa-mpc
    rules:
      # The daemon does not answer. One that cannot write its audit log, as on a full disk, ends.
      - alert: DaemonDown
        expr: up{job="ecdsa-mpc"} == 0
        for: 2m
      - alert: LinkDown
        expr: ecdsa_mpc_link_up == 0
        for: 5m
      - alert: ClocksDiffer
        expr: ecdsa_mpc_clock_difference_seconds != 0
      # The label `name` says which one. Once that of `console:PARTY` has expired, nobody can approve or freeze there.
      - alert: CertificateExpires
        expr: ecdsa_mpc_certificate_expiry_timestamp_seconds - time() < 14 * 86400
      - alert: SshCertificateExpires
        expr: ecdsa_mpc_ssh_certificate_expiry_timestamp_seconds - time() < 3600
      # docs/operate/monitoring.md says for each resource what to do.
      - alert: CapacityLow
        expr: ecdsa_mpc_capacity_used > 0.8 * ecdsa_mpc_capacity_limit
      # A receiver is failing. Its webhooks are given up when their results expire.
      - alert: WebhooksUndelivered
        expr: ecdsa_mpc_webhooks_pending > 0
        for: 1h
      # A client has reached a limit, or no quorum is reachable.
      - alert: ApiUnavailable
        expr: >
          increase(ecdsa_mpc_api_responses_total{status="503"}[15m]) > 0
          or (ecdsa_mpc_api_responses_total{status="503"} unless ecdsa_mpc_api_responses_total offset 15m)
      # An application or a peer sends messages that this version cannot decode.
      - alert: DecoderRefusals
        expr: >
          increase(ecdsa_mpc_decoder_refusals_total[15m]) > 0
          or (ecdsa_mpc_decoder_refusals_total unless ecdsa_mpc_decoder_refusals_total offset 15m)
      # Somebody has to approve or reject.
      - alert: RequestsWait
        expr: ecdsa_mpc_requests_waiting_here > 0
        for: 15m
      # The second line is for the first failure, which begins the series: an increase from nothing does not count.
      - alert: RequestsFail
        expr: >
          increase(ecdsa_mpc_requests_ended_total{result=~"failed|undecided"}[15m]) > 0
          or (ecdsa_mpc_requests_ended_total{result=~"failed|undecided"} unless ecdsa_mpc_requests_ended_total offset 15m)
      # The peer has cheated in an oblivious transfer, or is broken. Find out which, and remove it from the key if you cannot.
      - alert: PeerFailsCheck
        expr: >
          increase(ecdsa_mpc_void_setups_total[1d]) > 0
          or (ecdsa_mpc_void_setups_total unless ecdsa_mpc_void_setups_total offset 1d)
      # Somebody has removed records, or put an earlier copy of the disk in place.
      - alert: AuditLogShorter
        expr: ecdsa_mpc_audit_records < max_over_time(ecdsa_mpc_audit_records[7d])
      # A peer has another approval policy, and neither party can catch up. `ecdsa-mpc status` names the peer.
      - alert: ApprovalPolicyDiffers
        expr: ecdsa_mpc_approval_policy_differences > 0
        for: 15m
      # The holders of a key disagree on its name, message types or state. `ecdsa-mpc status` has the remedy.
      - alert: KeyAttributesDiffer
        expr: ecdsa_mpc_key_attribute_differences > 0
        for: 15m
      - alert: DamagedKey
        expr: ecdsa_mpc_keys{state="damaged"} > 0
      # This party has no backup of its current share, although it has not declined backups.
      - alert: NoValidBackup
        expr: ecdsa_mpc_key_backup_timestamp_seconds == 0 unless ignoring (key, state) ecdsa_mpc_backup_state{state="declined"} == 1
        for: 1h
      # This party refuses new shares until you run `ecdsa-mpc backup setup`.
      - alert: BackupsNotSetUp
        expr: ecdsa_mpc_backup_state{state="undecided"} == 1
        for: 1h
      # One lost disk would end a key. A refresh gives the peers their copies of its backups.
      - alert: BackupCopiesMissing
        expr: ecdsa_mpc_keys_needing_backup_copies > 0
        for: 1h
      # The backup folder is missing, a file cannot be written, or one recovery key opens a whole key. `ecdsa-mpc status` says which.
      - alert: BackupsFailing
        expr: ecdsa_mpc_backup_problems > 0
        for: 15m
      # The chat webhook does not accept notifications. `ecdsa-mpc status` says why.
      - alert: NotificationsFailing
        expr: ecdsa_mpc_notifications_failing > 0
        for: 15m
      # The disk of the state folder is slow, or confirms no writes. Peers sign without this party if they can.
      - alert: DiskStalled
        expr: ecdsa_mpc_disk_stalled > 0
        for: 1m
      # An Ethereum account has a nonce gap, or a transaction that is not mined. `ecdsa-mpc status` names it and the node's error.
      - alert: TransactionsStuck
        expr: ecdsa_mpc_outbox_problems > 0
        for: 5m
      # Payments on this chain are refused or wait. `ecdsa-mpc status` says why.
      - alert: NoWorkingNode
        expr: max without (node) (ecdsa_mpc_node_up) == 0
        for: 5m
      # Another node of the chain still works.
      - alert: NodeDown
        expr: ecdsa_mpc_node_up == 0 and ignoring (node) max without (node) (ecdsa_mpc_node_up) == 1
        for: 30m
      # Send the chain's coin to the address that `ecdsa-mpc status` names.
      - alert: GasLow
        expr: ecdsa_mpc_gas_payments_left < 10
        for: 5m
      # A party keeps a limit reserved, spend totals are missing after a recovery, or this party runs on an old copy of
      # its state folder. `ecdsa-mpc status` names the parties and the remedy.
      - alert: LimitProblems
        expr: ecdsa_mpc_limit_problems > 0
        for: 5m
      # A repeated payment could be paid again, or this party takes no part in payments. See `ecdsa-mpc status`.
      - alert: PaymentIdProblems
        expr: ecdsa_mpc_payment_id_problems > 0
        for: 5m
      # A share of some party, not only of this one, has no backup.
      - alert: SharesWithoutBackup
        expr: sum without (state) (ecdsa_mpc_keys) > ecdsa_mpc_keys_backed_up
        for: 1d
      # A scheduled refresh has skipped a key, or has failed. `ecdsa-mpc status` names the key and the reason.
      - alert: RefreshSkipped
        expr: ecdsa_mpc_refresh_problems > 0
        for: 15m
      # The shares are older than `refreshEvery` allows. `ecdsa-mpc status` says why.
      - alert: SharesTooOld
        expr: ecdsa_mpc_key_share_age_seconds > ignoring (key) group_left () (ecdsa_mpc_refresh_every_seconds > 0)
        for: 1d
      # Prometheus must keep its data for longer than 90 days: --storage.tsdb.retention.time=100d.
      - alert: RefreshOverdue
        expr: ecdsa_mpc_key_epoch == ecdsa_mpc_key_epoch offset 90d
