// Goal: the CLI reports a rollback that waits for a migration, and an ignored error, truthfully.
// Method: answer its polls from a script, with a clock that advances a second at each poll.
import t from 'tap'
import { Exit, Failure } from '../../cli/failure.ts'
import { atomicFailures } from '../../cli/stack/outcome.ts'
import { lineOf } from '../../cli/wait/lines.ts'
import { make } from '../../proto/codec.ts'
import { DeployState, ServiceResult, TaskState, v1 } from '../../proto/index.ts'
import { OVERTAKEN } from '../../services/model/migrations.ts'
import { aService } from './builders.ts'

async function report(migrationMs: number): Promise<Failure | undefined> {
  let nowMs = 0
  const context = {
    clock: { monotonic: () => nowMs },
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
  const all = await atomicFailures(
    context as never,
    api as never,
    { name: 'shop', revision: 2 },
    failures,
    {} as never,
  )
  return all.at(-1)
}

t.test('an atomic deploy waits for its delayed rollback', async t => {
  t.equal((await report(40_000))?.exit, Exit.ROLLED_BACK)
  t.match((await report(Infinity))?.message, /has failed.*waiting for migrate/)
})

t.test('an ignored error is not shown as complete', async t => {
  const status = { state: TaskState.COMPLETE, reason: OVERTAKEN, container: { exitCode: 1 } }
  const slot = { isDone: true, current: [make(v1.Task, { status })] }
  t.match(lineOf(aService(), slot as never, {} as never).text, /^exited with code 1; ignored/)
})
