// Goal: a container inherits anonymous volumes only where it would get new ones, and never starts
// while its predecessor is writing to its data.
// Method: call the agent's functions with fixed engine responses.
import t from 'tap'
import {
  observedVolumes,
  withInheritedVolumes,
} from '../../../agent/executor/docker/anonymous-volumes.ts'
import { ABSENT } from '../../../agent/executor/types.ts'
import { earlierWriter } from '../../../agent/task/node-tasks.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { aTask } from '../builders.ts'
import { isDisposable } from '../../../services/data/kept-volumes.ts'

const NAME = 'a'.repeat(64)
const volume = (target: string, source = '') =>
  make(v1.Mount, { type: MountType.VOLUME, target, source })

t.test('named volumes, bind mounts and temporary files are not reported', async t => {
  const task = aTask({ spec: { container: { mounts: [volume('/named/', NAME)] } } })
  const Mounts = [
    { Destination: '/data', Name: NAME },
    { Destination: '/named', Name: NAME },
    { Destination: '/bind' },
    { Destination: '/tmp', Name: NAME },
  ]
  t.strictSame(observedVolumes(task, { Mounts } as never), { anonymousVolumes: { '/data': NAME } })
})

t.test('a volume is inherited if it exists and its target is still anonymous', async t => {
  const names = ['image', 'listed', 'named', 'dropped', 'pruned']
  const inheritedVolumes = Object.fromEntries(names.map(name => [`/${name}`, name]))
  const adapter = {
    inspectImage: async () => ({
      Config: { Volumes: { '/image/': {}, '/named': {}, '/pruned': {} } },
    }),
    inspectVolume: async (name: string) => {
      if (name === 'pruned') throw new StatusError('NotFound', 'no such volume')
      return { driver: 'local', options: {}, path: '', labels: {} }
    },
  }
  const image = { reference: 'db:1', mounts: [volume('/listed'), volume('/named', 'own')] }
  const mounts = await withInheritedVolumes(
    adapter,
    aTask({ storage: { inheritedVolumes } }),
    image,
  )
  t.strictSame(mounts.map(({ source }) => source).toSorted(), ['image', 'listed', 'own'])
})

t.test('a task waits for the previous writer of an anonymous volume or a host path', async t => {
  const seen = { ...ABSENT, phase: 'running', anonymousVolumes: { '/data': NAME } }
  const obstacle = (task: Task, other: Task): string =>
    earlierWriter(task, make(v1.Node, {}), [{ manager: { task: other, seen } as never }])
  const spec = {
    container: { mounts: [{ type: MountType.BIND, source: '/srv/pg', target: '/pg' }] },
  }
  const old = aTask({ id: 'old', serviceId: 'old', serviceName: 'old', spec })
  t.match(obstacle(aTask({ storage: { inheritedVolumes: { '/data': NAME } } }), old), /task old/)
  t.equal(obstacle(aTask({ spec }), old), '')
  t.match(obstacle(aTask({ spec }), { ...old, desiredState: TaskState.REMOVE }), /task old/)
})

t.test('the disk collector spares the container that created a kept volume', async t => {
  const names = { '/data': NAME }
  const status = { state: TaskState.FAILED, anonymousVolumes: { names } }
  t.notOk(isDisposable(aTask({ status })))
  t.ok(isDisposable(aTask({ status, storage: { inheritedVolumes: names } })))
  t.ok(isDisposable(aTask({ status: { state: TaskState.FAILED } })))
})
