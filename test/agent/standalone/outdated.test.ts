// Goal: status names the containers from 0.4 that must be recreated, and no others.
// Method: check fixed engine responses, and derive the finding from the result.
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { OutdatedCheck } from '../../../agent/standalone/outdated.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { COMPOSE_LABEL } from '../../../services/project/compose-project.ts'
import { EXCLUSIVE_LABEL } from '../../../services/data/fencing.ts'
import { outdatedFinding } from '../../../services/status/outdated.ts'

const CREATED = '2026-01-01T00:00:00Z'

for (const each of [
  { label: COMPOSE_LABEL, expected: /recreate.*would lose \/key/ },
  { label: COMPOSE_LABEL, mtime: '2026-01-01T00:00:01.5Z' },
  { label: COMPOSE_LABEL, isNew: true },
  { label: EXCLUSIVE_LABEL, expected: /recreate.*after a reboot/ },
  { label: EXCLUSIVE_LABEL, policy: 'no' },
  { label: EXCLUSIVE_LABEL, isNew: true },
])
  t.test(JSON.stringify(each), async t => {
    const { label, mtime = CREATED, policy = 'always', isNew, expected = /^$/ } = each
    const adapter = {
      changes: async () => [{ Path: '/key' }],
      stat: async () => btoa(JSON.stringify({ mtime })),
    }
    const check = new OutdatedCheck({ adapter, changed: () => undefined } as never)
    const task = make(v1.Task, {
      containerWorkloadId: 'c1',
      desiredState: TaskState.RUNNING,
      spec: { container: { labels: { [label]: 'db' } } },
      engine: isNew ? { uploads: {} } : {},
    })
    const inspect = {
      Created: CREATED,
      State: { Running: true },
      HostConfig: { RestartPolicy: { Name: policy } },
      Mounts: isNew ? [{ Destination: '/.skein-lease' }] : [],
    } as never
    check.check(task, inspect)
    await setImmediate()
    const status = make(v1.TaskStatus, { container: { outdated: check.check(task, inspect) } })
    const finding = outdatedFinding([{ ...task, status }], new Map())
    t.match([finding?.remedy, finding?.output].join(''), expected)
  })
