# Alert rules for Prometheus. Name this file under `rule_files`, and scrape each server's --http
# address in a job named `meridian`. Severity `page` needs attention immediately, `ticket` later.
groups:
  - name: meridian
    rules:
      - alert: MeridianNodeDown
        expr: up{job="meridian"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}"
          description: >-
            Read the server's log and exit code. After exit code 2 or 74, correct the cause before a
            restart. If its disk is lost, use `meridian admin replace-node`.

      - alert: MeridianNoServers
        expr: absent(meridian_build_info)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Prometheus has no metrics of any server"
          description: >-
            Check that the servers run, and that Prometheus can reach their --http addresses.

      - alert: MeridianGroupWithoutLeader
        expr: meridian_groups_without_leader > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} knows no leader for {{ $value }} groups"
          description: >-
            Run `meridian admin status`. A group needs a majority of its voters, with links and
            clock bounds.

      - alert: MeridianNoClock
        expr: meridian_clock_has_bound == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The clock of {{ $labels.instance }} has no error bound, so the node serves nothing"
          description: >-
            Run `meridian admin clock` for the reason. Check the keepers, chrony or the time masters.

      - alert: MeridianDiskFull
        expr: meridian_storage_free_bytes < 5e9
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has only {{ $value | humanize1024 }}B of free disk space"
          description: >-
            Free some space or enlarge the disk. Below its reserve, the server refuses new data.

      - alert: MeridianUsersStale
        expr: meridian_users_age_seconds > 30
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} last read the users {{ $value | humanizeDuration }} ago"
          description: >-
            At 60 seconds the server refuses clients. Run `meridian admin status`, and check the
            node's links to the leaders.

      - alert: MeridianNotReady
        expr: meridian_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: >-
            Read the reasons at /readyz. After maintenance, end a drain with `meridian admin drain N
            --off`.

      - alert: MeridianRestarting
        expr: resets(meridian_uptime_seconds[30m]) > 2
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes"
          description: >-
            Read the end of each run's log, and check whether the kernel killed the server for lack
            of memory.

      - alert: MeridianDiskFilling
        expr: predict_linear(meridian_storage_free_bytes[6h], 86400) < 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day at this rate"
          description: >-
            Enlarge the disk or add nodes. After large deletions, run `meridian admin compact`.

      - alert: MeridianWideClock
        expr: meridian_clock_epsilon_seconds > 0.01
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The clock error bound of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: >-
            Each commit waits about twice this long. Run `meridian admin clock`, and use nearer time
            servers. With cluster time, the bound follows the round trip to the keepers.

      - alert: MeridianSlowDisk
        expr: histogram_quantile(0.99, rate(meridian_log_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The slowest 1% of log syncs at {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          description: >-
            Every commit waits for syncs. Look for other load on the disk, and measure it with
            `meridian bench write`.

      - alert: MeridianSlowCommits
        expr: histogram_quantile(0.99, rate(meridian_commit_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The slowest 1% of commits at {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          description: >-
            Compare the times of log syncs, commit wait and lock waits. `meridian admin hot` lists
            the busiest keys.

      - alert: MeridianManyAborts
        expr: >-
          sum without (cause) (rate(meridian_aborts_total{cause!~"cancelled|duplicate_key"}[5m]))
          > 1 + rate(meridian_commits_total[5m]) / 4
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} aborts {{ $value | humanize }} transactions a second, over a quarter of its commit rate"
          description: >-
            Look at the label `cause`. For conflicts, `meridian admin group N --locks` shows the
            holders and waiters.

      - alert: MeridianStuckTransactions
        expr: min_over_time(meridian_transactions_prepared[2m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has had prepared transactions in every sample for minutes"
          description: >-
            Under constant load this is normal. Otherwise run `meridian admin status`, because a
            coordinator's group may lack a leader.

      - alert: MeridianLag
        expr: meridian_applied_lag_entries_max > 10000
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A replica at {{ $labels.instance }} has not applied {{ $value }} chosen entries"
          description: >-
            Find the group with `meridian admin groups`. Check the node's disk and processors.

      - alert: MeridianFollowerLag
        expr: meridian_follower_lag_entries_max > 10000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A follower of {{ $labels.instance }} lacks {{ $value }} entries"
          description: >-
            Find the follower with `meridian admin groups`. Stop no other node until it has caught
            up.

      - alert: MeridianLinkDown
        expr: meridian_peer_connected == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no link to {{ $labels.peer }}"
          description: >-
            If both nodes run, check the network, the advertised addresses and the dates of the
            certificates.

      - alert: MeridianFlappingLink
        expr: increase(meridian_peer_links_total[10m]) > 5
        labels: {severity: ticket}
        annotations:
          summary: "The link from {{ $labels.instance }} to {{ $labels.peer }} keeps breaking"
          description: >-
            The logs of both nodes say why each link ended. Check the network between them.

      - alert: MeridianReplicaStopped
        expr: meridian_replicas_stopped > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} replicas at {{ $labels.instance }} cannot read a command"
          description: >-
            Upgrade this server to the release of the others (docs/operate/upgrades.md).

      - alert: MeridianReplicaDiffers
        expr: increase(meridian_replicas_differing_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has found a replica that differs from the majority"
          description: >-
            The cluster replaces the replica. This node's log names the faulty node; check its
            memory and disk.

      - alert: MeridianQueryMemory
        expr: meridian_query_memory_bytes / meridian_query_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Statements at {{ $labels.instance }} use {{ $value | humanizePercentage }} of their memory limit"
          description: >-
            A statement that needs more fails. Look for large sorts and joins, or raise
            --query-memory-mib.

      - alert: MeridianConnections
        expr: meridian_connections / meridian_connections_max > 0.8
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections"
          description: >-
            At the limit the server refuses clients. Look for a client that leaks connections, or
            raise the limit of open files.

      - alert: MeridianAccessRefusals
        expr: rate(meridian_access_refusals_total[5m]) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses access {{ $value | humanize }} times a second"
          description: >-
            Find the client in the access log. It may have an old password, lack a privilege, or be
            guessing passwords.

      - alert: MeridianClocksContradict
        expr: meridian_condition{kind="clock"} == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The clock of {{ $labels.instance }} contradicts another"
          description: >-
            Run `meridian admin clock`. Repair the time source of the node that differs, and restart it.

      - alert: MeridianSilentKeeper
        expr: meridian_clock_keepers_answering < meridian_clock_keepers or meridian_condition{kind="keepers"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A keeper of time does not answer {{ $labels.instance }}"
          description: >-
            Run `meridian admin status`. Start or replace the silent keeper, or repair its links.
            Without a majority of the keepers, no node serves.

      - alert: MeridianSmallRootGroup
        expr: meridian_condition{kind="root"} == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The root group survives fewer failures than a placement"
          description: >-
            Run `meridian admin status`. Add servers.

      - alert: MeridianFarFromUtc
        expr: meridian_condition{kind="utc"} == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Cluster time at {{ $labels.instance }} is over a second from the wall clocks"
          description: >-
            Transactions stay right. Check the hosts' clocks, and run `meridian admin status`, which
            names the way back.

      - alert: MeridianOldDisk
        expr: meridian_condition{kind="old_disk"} == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses a node that has an old copy of its folder"
          description: >-
            Put the newest folder back, or start a new node and run `meridian admin replace-node`.

      - alert: MeridianClosedPort
        expr: meridian_condition{kind="closed_port"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} reports a node that others cannot call"
          description: >-
            `meridian admin status` has the address. Open that port, or correct --advertise.

      - alert: MeridianDamage
        expr: meridian_condition{kind="damage"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has a damaged file, or has repaired one in the last day"
          description: >-
            Other replicas repair it. Run `meridian admin verify`, and check the disk.

      - alert: MeridianDiskReserve
        expr: meridian_condition{kind="disk_reserve"} == 1
        labels: {severity: page}
        annotations:
          summary: "The free space of {{ $labels.instance }} is below its reserve"
          description: >-
            Groups may refuse new data. Enlarge the disk, or drop data and run `meridian admin compact`.

      - alert: MeridianJob
        expr: meridian_condition{kind="job"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} knows a job that cannot go on"
          description: >-
            `meridian admin status` and `SHOW JOBS` have the cause. Remove it, and the job continues.

      - alert: MeridianCertificate
        expr: meridian_condition{kind="certificate"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 30 days, or its successor is invalid"
          description: >-
            `meridian admin status` has the date or the reason. Replace the file of --tls-cert.

      - alert: MeridianBackupFails
        expr: meridian_condition{kind="backup"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A backup schedule fails or is late"
          description: >-
            `SHOW BACKUP SCHEDULES` has the error. Repair the target within a day, or the history gets a gap.

      - alert: MeridianRestoreUnfinished
        expr: meridian_condition{kind="restore"} == 1
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "A restore has not finished"
          description: >-
            If it is not running, run the same `meridian restore` again.

      - alert: MeridianWitnessFull
        expr: meridian_condition{kind="witness"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Writes wait, because only one tablet has a group's rows"
          description: >-
            `meridian admin status` names the group. Start the node of its lagging replica, or replace that node.

      - alert: MeridianOverload
        expr: meridian_condition{kind="overload"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses statements"
          description: >-
            Find long statements with `SHOW QUERIES`, and end them with `CANCEL QUERY`, or add servers.

      - alert: MeridianThreadsStalled
        expr: meridian_condition{kind="threads"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The threads for clients at {{ $labels.instance }} do not answer"
          description: >-
            Look for long statements with `SHOW QUERIES`; otherwise restart the server.

      - alert: MeridianLogDropped
        expr: meridian_condition{kind="log"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} drops lines of its log"
          description: >-
            Check the program that reads the standard error of the server.
