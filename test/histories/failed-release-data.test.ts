// Goal: Skein restores no data by itself, and a restore that release 0.6 had begun ends safely.
// Method: deploy with the real CLI to a simulated node, on which an image changes its volume and
// then crashes. The records of 0.6 are written to the store, and converted as by a new leader.
import t, { type Test } from 'tap'
import { convertServiceCopies, hasServiceCopies } from '../../manager/upgrade/service-restores.ts'
import { holdVolumes, restoreTargets } from '../../manager/data/checkpoints/targets.ts'
import { make } from '../../proto/codec.ts'
import { type Checkpoint, type Task, TaskState, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { copyName } from '../../services/data/checkpoint.ts'
import { isRunnable, isServing } from '../../services/task/task.ts'
import { aCluster, STACK } from './cluster.ts'

const { Cause, State } = v1.Checkpoint
const [SERVICE, VOLUME] = [`${STACK}_db`, `${STACK}_data`]
const [COPY_ID, COPY] = ['copyof06release', copyName('copyof06release', 0)]

const file = (tag: string) => ({
  'compose.yml': `x-skein: { checkpoint: true }
services:
  db: { image: "store:${tag}", volumes: ["data:/data"], healthcheck: { test: [CMD, ping] } }
  web: { image: "site:1" }
volumes: { data: {} }`,
})

const tagOf = ({ spec }: Task) => /^store:(\w+)/.exec(spec?.container?.image ?? '')?.[1]

async function aFailedRelease(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const [node] = cluster.nodes
  if (!node) throw new Error('no node')
  const { contents } = node.disk
  const start = node.outcome
  const [seenByOld, started] = [[] as string[], new Set<string>()]
  node.outcome = task => {
    const state = start(task)
    if (tagOf(task) === '1') seenByOld.push(contents.get(VOLUME) ?? '')
    if (tagOf(task) !== 'crashes') return state
    if (!started.has(task.id)) {
      started.add(task.id)
      contents.set(VOLUME, 'changed')
      cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
    }
    return TaskState.STARTING
  }
  await cluster.deploy(file('1'))
  await cluster.run(70_000)
  contents.set(VOLUME, 'early')
  const failure = await cluster.deploy(file('crashes'), '--checkpoint', '--wait-watch')
  const serving = () => cluster.store.view(tx => tx.list('task')).filter(isServing)
  return {
    cluster,
    node,
    failure,
    seenByOld,
    state: () => [serving().flatMap(task => tagOf(task) ?? []), contents.get(VOLUME)],
    webId: () => serving().find(task => !tagOf(task))?.id,
    records: () => cluster.store.view(tx => tx.resolve('stack', STACK).checkpoints),
    /** Stores what 0.6 had recorded at a stage, and converts it before any loop sees it. */
    async upgradeAt(stage: 'copying' | 'copied' | 'stopping' | 'exchanging', isRolledBack = false) {
      node.disk.volume(COPY, {}).isWritten = true
      contents.set(COPY, 'last write')
      const change = cluster.store.update(tx => {
        const [stack, service] = [tx.resolve('stack', STACK), tx.resolve('service', SERVICE)]
        let copy: Checkpoint = make(v1.Checkpoint, {
          id: COPY_ID,
          cause: Cause.REPLACEMENT,
          state: stage === 'copying' ? State.TAKING : State.READY,
          serviceId: service.id,
          revision: 2,
          data: [{ name: VOLUME, volume: VOLUME, nodeId: node.id, copy: COPY }],
        })
        if (stage === 'stopping' || stage === 'exchanging')
          for (const task of tx.tasksOfService(service.id).filter(isRunnable))
            tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN })
        if (stage === 'exchanging') {
          const targets = restoreTargets(tx, stack, copy, 'aside')
          const phase = v1.CheckpointRestore.Phase.EXCHANGING
          const restore = make(v1.CheckpointRestore, { phase, targets, setAsideId: 'aside' })
          holdVolumes(tx, STACK, targets, { nowMs: cluster.clock.now(), newId: () => 'volume' })
          copy = { ...copy, restore }
        }
        if (isRolledBack) tx.update('service', { ...service, spec: service.workingSpec ?? null })
        tx.update('stack', { ...stack, checkpoints: [...stack.checkpoints, copy] })
        t.ok(hasServiceCopies(tx))
        convertServiceCopies(tx)
        t.notOk(hasServiceCopies(tx))
      })
      await cluster.during(change)
      await cluster.run(30_000)
    },
  }
}

t.test('a release that was never ready keeps its data until the user rolls back', async t => {
  const { cluster, failure, state, records } = await aFailedRelease(t)
  await cluster.run(120_000)
  t.strictSame([failure.exit, state(), records().length], [5, [[], 'changed'], 1])
  t.match(failure.output, /skein logs[^]*skein stack rollback --with-data/, 'harmless steps first')
  t.match((await cluster.skein('status')).output, /skein why[^]*deploy a fix[^]*--with-data/)

  // The steps of the manual's CI job.
  const [, id = ''] = /^Took checkpoint ([a-z0-9]*) /m.exec(failure.output) ?? []
  t.match(await cluster.skein('stack', 'rollback', '--checkpoint', id, '--yes', STACK), { exit: 0 })
  t.strictSame(state(), [['1'], 'early'])
})

t.test('an incomplete copy of 0.6 is deleted', async t => {
  const release = await aFailedRelease(t)
  await release.upgradeAt('copying')
  t.strictSame([release.state(), release.records().length], [[[], 'changed'], 1])
})

t.test('a complete copy of 0.6 is restored only by the user', async t => {
  const release = await aFailedRelease(t)
  const { cluster } = release
  await release.upgradeAt('copied')
  t.strictSame(release.state(), [[], 'changed'])
  t.not(
    (await cluster.during(cluster.api.control.listCheckpoints({ name: STACK }))).defaultId,
    COPY_ID,
  )
  await cluster.skein('stack', 'rollback', '--checkpoint', COPY_ID, '--yes', STACK)
  t.strictSame(release.state(), [['1'], 'last write'])
})

for (const stage of ['stopping', 'exchanging'] as const)
  t.test(`a restore of 0.6 that is ${stage} finishes, and restarts no other task`, async t => {
    const release = await aFailedRelease(t)
    const webId = release.webId()
    await release.upgradeAt(stage)
    t.strictSame([release.state(), release.webId()], [[['1'], 'last write'], webId])
    t.notOk(release.seenByOld.includes('changed'))
    const aside = release.records().find(({ cause }) => cause === Cause.SET_ASIDE)
    t.equal(release.node.disk.contents.get(aside?.data[0]?.copy ?? ''), 'changed')
  })

t.test('a cancelled restore of 0.6 does not start the old image on the changed data', async t => {
  const release = await aFailedRelease(t)
  const { cluster, node } = release
  node.checkpoints.onStep = step => {
    if (step === 'EXCHANGE') throw new StatusError('Unavailable', 'busy')
  }
  await release.upgradeAt('exchanging', true)
  t.match(await cluster.skein('stack', 'rollback', '--cancel', STACK), { exit: 0 })
  await cluster.run(30_000)
  t.strictSame(release.state(), [[], 'changed'])
  node.checkpoints.onStep = () => undefined
  await cluster.skein('stack', 'rollback', '--checkpoint', COPY_ID, '--yes', STACK)
  t.strictSame(release.state(), [['1'], 'last write'])
})
