// Goal: the CLI reports a rollback that waits for a migration, and an ignored error, truthfully.
// Method: answer its polls from a script, with a clock that advances a second at each poll.
import t from 'tap'
import { Exit, Failure } from '../../cli/failure.ts'
import { outcomeFailures } from '../../cli/stack/outcome.ts'
import { hasFailedMigration, withMigrationAdvice } from '../../cli/stack/migration-advice.ts'
import { lineOf } from '../../cli/wait/lines.ts'
import { make } from '../../proto/codec.ts'
import {
  RolloutCode,
  DependencyCondition,
  DeployState,
  ServiceResult,
  TaskState,
  v1,
} from '../../proto/index.ts'
import { aService } from './builders.ts'

async function report(migrationMs: number, printed: string[] = []): Promise<Failure | undefined> {
  let nowMs = 0
  const context = {
    clock: { monotonic: () => nowMs, now: () => nowMs },
    stderr: { write: (text: string) => printed.push(text) },
    interrupt: new AbortController().signal,
    scope: {
      run: async () => {
        nowMs += 1_000
      },
    },
  }
  const services = [{ name: 'cache', result: ServiceResult.SERVICE_FAILED }]
  const listStackRevisions = async () => ({
    revisions: [
      nowMs < migrationMs
        ? { services, awaitedMigration: 'migrate' }
        : { services, state: DeployState.DEPLOY_ROLLED_BACK },
      { state: DeployState.DEPLOY_SUCCEEDED },
    ].map((outcome, at) => make(v1.Revision, { number: at + 2, outcome })),
  })
  const failures = new Map([['cache', new Failure('paused', { exit: Exit.PAUSED })]])
  const api = { control: { listStackRevisions } }
  const all = await outcomeFailures(
    context as never,
    api as never,
    { name: 'shop', revision: 2, isAtomic: true },
    failures,
    {} as never,
  )
  return all.at(-1)
}

t.test('an atomic deploy waits for its delayed rollback', async t => {
  const printed: string[] = []
  t.equal((await report(40_000, printed))?.exit, Exit.ROLLED_BACK)
  t.match(printed.join(''), /^Waiting for migrate, .*stack rollback shop \(add --with-data/)
  t.match((await report(Infinity))?.message, /has failed.*waiting for migrate/)
})

t.test('an ignored error is not shown as complete', async t => {
  const container = { exitCode: 1 }
  const storedBy05 = { status: { state: TaskState.COMPLETE, reason: 'overtaken', container } }
  const failed = { ignoresFailure: true, status: { state: TaskState.FAILED, container } }
  for (const task of [storedBy05, failed]) {
    const slot = { isDone: true, current: [make(v1.Task, task)] }
    t.match(lineOf(aService(), slot as never, {} as never).text, /^exited with code 1; ignored/)
  }
})

t.test('the error of a migration or hook lists the option that ignores it', async t => {
  const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
  const rollout = { dependsOn, before: { command: ['migrate'] } }
  const services = [
    { annotations: { name: 'migrate' } },
    { annotations: { name: 'web' }, rollout },
  ].map(spec => make(v1.Service, { spec }))
  const isAdvised = (
    name: string,
    exit: Exit,
    code = RolloutCode.REASON_TEXT,
  ): Promise<boolean> => {
    const service = make(v1.Service, { rollout: { reason: { code, exitCode: 1 } } })
    const api = { control: { getService: async () => ({ service }) } }
    return hasFailedMigration(api as never, services, new Map([[name, new Failure('', { exit })]]))
  }
  t.ok(await isAdvised('migrate', Exit.FAILED))
  t.ok(await isAdvised('web', Exit.ROLLED_BACK, RolloutCode.HOOK_FAILED))
  t.notOk(await isAdvised('web', Exit.ROLLED_BACK), 'its own tasks have failed')
  t.notOk(await isAdvised('migrate', Exit.TIMEOUT), 'it is still running')
  const [failure] = withMigrationAdvice([new Failure('failed', { exit: Exit.PAUSED })])
  t.match(failure, { exit: Exit.PAUSED, next: [/--ignore-migration-errors/] })
})
