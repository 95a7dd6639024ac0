// Goal: a standalone container mounts the right file, and keeps what it writes to a copy.
// Method: run the controller against an in-memory engine and file system.
import t from 'tap'
import { rig, aTask, CONFIG } from './rig.ts'

t.test('restarts a container that the engine started without its mounted file', async t => {
  for (const [mountinfo, stops] of [
    ['22 21 0:1 / /proc rw', 1],
    ['23 21 0:2 /0 /etc/resolv.conf ro', 0],
  ] as const) {
    const { controller, held, files, calls } = rig(aTask(CONFIG), { lost: true, mountinfo })
    await controller.prepare(new AbortController().signal)
    const [made] = [...held.values()]
    if (!made) throw new Error('not made')
    made.state = { ...made.state, Status: 'running', Running: true, StartedAt: 'boot' }
    t.match(await controller.observe(), { container: { state: 'running' } })
    await controller.observe()
    t.equal(calls.filter(call => call.endsWith('/stop')).length, stops, mountinfo)
    t.equal(calls.filter(call => call.endsWith('/start')).length, stops)
    t.same(files, ['/state/files/t1/0'])
  }
})

t.test('a bind-mounted file is never an outdated file of another node', async t => {
  const hostConfig = async (content: string | undefined, clientNodeId: string) => {
    const Mounts = [{ Type: 'bind', Source: '/mydata//redis.conf', Target: '/a', ReadOnly: true }]
    const Binds = ['/mydata/redis.conf:/b:ro', '/mydata:/c']
    const task = aTask({ ...CONFIG, HostConfig: { Binds, Mounts } })
    const { controller, held, onHost } = rig({
      ...task,
      engine: task.engine && { ...task.engine, clientNodeId },
    })
    onHost.clear()
    if (content !== undefined) onHost.set('/mydata/redis.conf', content)
    await controller.prepare(new AbortController().signal)
    return [...held.values()][0]?.body.HostConfig
  }
  const copied = {
    Binds: ['/state/files/t1/1:/b:ro', '/mydata:/c'],
    Mounts: [{ Source: '/state/files/t1/1', Target: '/a' }],
  }
  t.has(await hostConfig('port 1111', 'n2'), copied)
  t.has(await hostConfig(undefined, 'n2'), copied)
  t.has(await hostConfig('edited since', 'n1'), { Binds: ['/mydata/redis.conf:/b:ro'] })
})

t.test('writes to a copied file outlive the container', async t => {
  const { controller, held, onHost, shared } = rig(
    aTask({ ...CONFIG, HostConfig: { Binds: ['/mydata/redis.conf:/b'] } }),
  )
  onHost.clear()
  await controller.prepare(new AbortController().signal)
  const [copy = ''] = onHost.keys()
  onHost.set(copy, 'rewritten')
  await controller.remove()
  await controller.prepare(new AbortController().signal)
  t.has([...held.values()][0]?.body.HostConfig, { Binds: [`${copy}:/b`] })
  t.equal(onHost.get(copy), 'rewritten')
  t.same(shared, [copy, copy], 'with SELinux, each container can read the copy')
})
