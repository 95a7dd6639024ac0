import { edit, type Mistake } from './mistake.ts'

export const FAILOVER: readonly Mistake[] = [
  {
    name: 'a partitioned node keeps using volumes that have failover enabled',
    scenario: 'failover-after-cut',
    reports: /is written by task/,
    edits: [
      edit(
        'agent/leased-volumes.ts',
        'if (this.#leases.length === 0) return false',
        'return false',
      ),
    ],
  },
  {
    name: 'a daemon disarms its watchdog without suspending its lease',
    scenario: 'writer-stopped-before-cut',
    reports: /is written by task/,
    edits: [edit('agent/agent.ts', 'leaseSuspended: true', 'leaseSuspended: false')],
  },
  {
    name: 'a volume fails over even though the agent on its node is not running',
    scenario: 'failover-without-agent',
    reports: /is written by task/,
    edits: [
      edit(
        'manager/relocation/failover/decide.ts',
        "if (risk !== '' && mode !== 'forced')",
        'if (false)',
      ),
    ],
  },
]
