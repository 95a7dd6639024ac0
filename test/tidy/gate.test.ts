// Goal: only the gate stops a service's task, and only a slot's decision replaces one.
// Method: search the manager's source for writes of a final desired state, and for the gate's
// callers and their causes.
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import type { stopTask } from '../../manager/gate/stop.ts'
import type { StopCause } from '../../services/task/stop-cause.ts'

const ROOT = new URL('../../', import.meta.url)
const SOURCES = ['manager', 'services'].flatMap(module =>
  readdirSync(new URL(module, ROOT), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.ts'))
    .map(path => ({
      path: `${module}/${path}`,
      text: readFileSync(new URL(`${module}/${path}`, ROOT), 'utf8'),
    })),
)
const filesWith = (pattern: RegExp) =>
  SOURCES.filter(({ text }) => pattern.test(text))
    .map(({ path }) => path)
    .sort()

t.test('only the gate sets a desired state that can stop a task', async t => {
  const write =
    /(?<![.\w])desiredState(?:,| }|: (?!TaskState\.(?:READY|RUNNING)\b|[^\n]*#goal))|\.desiredState = /
  t.same(filesWith(write), [
    'manager/gate/stop.ts',
    // Tasks that exist only in the scheduler's view.
    'manager/scheduler/priority/held-places.ts',
    'manager/scheduler/priority/trial-recorder.ts',
    // Standalone containers.
    'manager/workloads/containers/recreate.ts',
    // Tasks that exist only in the scheduler's view.
    'manager/workloads/drain/replacements.ts',
    // The first desired state of a new task.
    'manager/workloads/orchestrator/new-task.ts',
    // New tasks that have already completed.
    'manager/workloads/stack/seal/first-start.ts',
    // Copies a task.
    'services/task/fields.ts',
  ])
})

t.test('every stop outside the decision of a slot has a documented cause', async t => {
  const callers = SOURCES.filter(({ text }) =>
    /(?<!function )\b(?:stopTask|stopTogether|stopIfSpared|draft\.stop)\(/.test(text),
  )
  const causes = callers.map(({ path, text }) => [
    path.replace('manager/', ''),
    [...new Set(Array.from(text.matchAll(/\{ cause: '(\w+)'/g), match => match[1]))].join(),
  ])
  t.strictSame(Object.fromEntries(causes), {
    'api/service/replace.ts': 'lost',
    'api/volume/release.ts': 'volume',
    'certificates/acme/dns-hook.ts': 'request',
    'cluster-backup/restore/state.ts': 'restore',
    'data/volumes/move/successors.ts': 'volume',
    'data/volumes/stop-tasks.ts': 'volume,backup',
    // The old holder in a handover. A pruned service is stopped after its own group check.
    'gate/predecessors.ts': 'update,request',
    'workloads/orchestrator/blocked-run.ts': 'request',
    'workloads/orchestrator/draft.ts': '',
    // Standalone containers.
    'workloads/orchestrator/enforcer.ts': 'unfit',
    'workloads/orchestrator/former-mode.ts': 'scale,update,exit',
    'workloads/orchestrator/global.ts': 'scale',
    'workloads/orchestrator/job-end.ts': 'request',
    'workloads/orchestrator/job.ts': 'request',
    'workloads/orchestrator/move.ts': 'surplus',
    'workloads/orchestrator/one-off.ts': 'request',
    'workloads/orchestrator/reaper.ts': 'request',
    'workloads/orchestrator/replicated.ts': 'scale',
    'workloads/orchestrator/slot/decide.ts': '',
    'workloads/orchestrator/step-stop.ts': 'update',
    'workloads/orchestrator/stopped.ts': 'request',
    'workloads/rollout/loop.ts': 'request',
    'scheduler/priority/evictions.ts': 'eviction',
    'workloads/joint-stop/advance.ts': 'request',
  })
})

t.test('a planned stop cannot avoid the group check', async t => {
  const planned = ['drain', 'unfit', 'move', 'update', 'surplus', 'volume', 'backup'] as const
  // This compiles only if stopTask() rejects exactly the planned causes.
  type Rejected = Exclude<StopCause, Parameters<typeof stopTask>[1]['cause']>
  const causes: readonly Rejected[] = planned
  const all: readonly (typeof planned)[number][] = causes
  t.same(filesWith(new RegExp(`stopTask\\([^)]*cause: '(?:${all.join('|')})'`)), [])
  t.same(filesWith(/(?<![.\w])stopIfSpared\(/), [
    'manager/gate/stop.ts',
    // Provides the check for a plan that is not written yet.
    'manager/workloads/orchestrator/draft.ts',
  ])
  t.same(filesWith(/isInevitable/), [
    'manager/gate/stop.ts',
    // A newer task is using the data, or a migration has run out of time.
    'manager/workloads/orchestrator/slot/rules.ts',
  ])
})

t.test(
  'a service that may have healthy members is deleted only by the gate, or on request',
  async t => {
    const calls = SOURCES.flatMap(({ path, text }) =>
      Array.from(
        text.matchAll(/(?<!function )\bdelete(?:Service|KeepingData)\(|\.delete\('service'/g),
        () => path,
      ),
    )
    t.same(calls.sort(), [
      'manager/api/service/one-off.ts',
      // The user removes the service.
      'manager/api/service/service.ts',
      'manager/gate/predecessors.ts',
      // Defines both functions.
      'manager/state/delete-service.ts',
      'manager/state/delete-service.ts',
      // Pull jobs, which never start.
      'manager/workloads/joint-stop/advance.ts',
      'manager/workloads/joint-stop/advance.ts',
      'manager/workloads/one-off/loop.ts',
      // The job of a hook.
      'manager/workloads/rollout/loop.ts',
      // A pruned service without a serving task.
      'manager/workloads/stack/handover/begin.ts',
      // The user removes the stack.
      'manager/workloads/stack/lifecycle/removal.ts',
      'manager/workloads/stack/lifecycle/removal.ts',
    ])
  },
)

t.test('no decision depends on the wording of why a task stopped first', async t => {
  t.same(filesWith(/leaving\??\.stopFirst\b/), [
    // Displays it.
    'manager/state/store/events/derive.ts',
    // Converts tasks that an earlier release has stopped.
    'manager/upgrade/records.ts',
    // These display it.
    'manager/workloads/orchestrator/one-off.ts',
    'services/task/shutdown.ts',
  ])
})
