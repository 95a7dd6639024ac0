// Goal: the groups, kept networks and fallbacks that release 0.5 introduced remain in effect, and
// this build takes over that release's cluster without restarting a task.
// Method: open its recorded data directory and backup with the same code as the daemon. Then run
// this build's control loops on the backup's state, in virtual time.
import { readFileSync } from 'node:fs'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { type Service, type StackStep, UpdateState } from '../../proto/index.ts'
import { groupsOf } from '../../services/group/group.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { pauseFinding } from '../../services/status/updates.ts'
import { apiOf, ROOT } from '../manager/isolation/fixture.ts'
import { SECOND } from '../manager/world.ts'
import { readDataDir, readRestored } from './open.ts'
import { releaseFile } from './releases.ts'
import { directory, unpackState } from './state.ts'
import { anUpgradedCluster, checkNoRestart, liveTasks, type Objects } from './upgraded-cluster.ts'

const RELEASE = '40a0f388'
const backup = readFileSync(releaseFile(RELEASE, 'cluster.backup'))

function requireService(objects: Objects, name: string): Service {
  const service = objects.service.find(each => nameOf(each) === name)
  if (!service) throw new Error(`no service ${name}`)
  return service
}

function checkObjects(t: Test, objects: Objects): void {
  const tasksOf = (name: string) => liveTasks(objects).filter(task => task.serviceName === name)
  const groups = groupsOf(objects.service, objects.volume).map(({ services }) =>
    services.map(nameOf).toSorted(),
  )
  t.strictSame(groups, [['kv_a', 'kv_b', 'kv_c']], 'the services of kv form the only group')
  t.strictSame(
    ['kv_a', 'kv_b', 'kv_c'].map(name => [
      requireService(objects, name).identities?.addresses.map(({ address }) => address),
      tasksOf(name).map(({ spared }) => spared),
    ]),
    [
      [['10.48.64.1'], [true]],
      [['10.48.64.2'], [true]],
      [['10.48.64.3'], [true]],
    ],
    'each member keeps its address, and is spared while it is unhealthy',
  )

  const networks = new Map(objects.network.map(network => [network.id, nameOf(network)]))
  t.strictSame(
    requireService(objects, 'post_worker').spec?.task?.networks.map(n => networks.get(n.target)),
    ['post_jobs', 'post_back'],
    'the worker keeps the network that its file dropped',
  )

  const typo = requireService(objects, 'typo')
  t.equal(typo.updateStatus?.state, UpdateState.UPDATE_PAUSED)
  t.strictSame(
    [typo.spec?.task, typo.workingSpec?.task, ...tasksOf('typo').map(({ spec }) => spec)].map(
      spec => spec?.container?.args[0],
    ),
    ['slep', 'sleep', 'sleep'],
    'the failed revision is the newest, and the only task runs the working revision',
  )
  t.match(pauseFinding(typo, tasksOf('typo')), {
    message: /^has an update that was paused because a new task exited with code 127/,
  })
}

t.test('the data directory has the group, the kept network and the fallback', async t => {
  const opened = await readDataDir(unpackState(t, RELEASE))
  checkObjects(t, (opened as { readonly store: Objects }).store)
})

t.test('a restored backup has the group, the kept network and the fallback', async t => {
  const restored = await readRestored(backup, directory(t))
  checkObjects(t, (restored as { readonly store: Objects }).store)
})

t.test("this build's control loops keep them, and restart no task", async t => {
  const cluster = await anUpgradedCluster(t, RELEASE)
  const { world, before } = cluster
  const after = world.store.captureSnapshot().objects
  t.equal(liveTasks(before).length, 13)
  checkNoRestart(t, cluster)
  t.equal(requireService(after, 'post_worker').watch, null, 'the watch has ended')
  checkObjects(t, after)
})

t.test('the next deploy of the unchanged file removes the kept network, and says so', async t => {
  const { world, before, node } = await anUpgradedCluster(t, RELEASE)
  const { sourceId } = before.stack.find(each => nameOf(each) === 'post') ?? {}
  const file = before.source.find(({ id }) => id === sourceId)?.content?.text ?? ''
  const api = await apiOf({ ...world.deps, registry: new Registry(), nodeId: () => node.id })
  const deployed = api.deploy(ROOT, 'post', file)
  await world.run(60 * SECOND)
  const steps: readonly StackStep[] = (await deployed).steps
  const replaced = steps.filter(({ replacesTasks }) => replacesTasks)
  t.strictSame(
    replaced.map(({ name }) => name),
    ['post_worker'],
  )
  t.match(
    replaced[0]?.details.join('\n'),
    /leaves network post_back\nloses its last network in common with post_mail/,
  )
  const after = world.store.captureSnapshot().objects
  const networks = new Map(after.network.map(network => [network.id, nameOf(network)]))
  t.strictSame(
    liveTasks(after)
      .filter(task => task.serviceName === 'post_worker')
      .map(task => task.networks.map(({ networkId }) => networks.get(networkId))),
    [['post_jobs']],
  )
})
