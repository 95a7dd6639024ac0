// Every gauge must return to its baseline value, except for the gauges listed in this file.

/** Gauge name patterns, keyed by the reason why the gauges vary. */
const VARYING: Readonly<Record<string, RegExp>> = {
  'memory; the heap check covers it':
    /^(process_(resident_memory|virtual_memory|heap)_bytes|nodejs_(heap_\w+|external_memory_bytes))$/,
  'includes the scrape itself; the checks of descriptors and timers cover it':
    /^(process_open_fds|nodejs_active_\w+)$/,
  'time or delay':
    /^(nodejs_eventloop_lag_\w+|skein_raft_leader_last_contact_seconds|skein_cluster_backup_timestamp_seconds)$/,
  'position in the Raft log, or size of its tail':
    /^skein_(raft_((applied|commit|last|snapshot)_index|log_entries|(log|snapshot)_size_bytes)|cluster_state_index)$/,
  'response times of past requests': /^skein_route_response_(max|mean)_seconds$/,
  'free space of a shared disk': /^skein_(agent|raft)_disk_free_bytes$/,
}

export const isVarying = (name: string): boolean =>
  Object.values(VARYING).some(pattern => pattern.test(name))
