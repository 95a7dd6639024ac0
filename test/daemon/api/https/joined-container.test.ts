// Goal: `--network container:NAME` is authorized and stored as the container's full ID.
// Method: send create requests with a limited role's token, and play the agent in the store.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { engineBody } from '../../../../services/docker/containers/client-body.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { until } from '../../../support/cluster.ts'
import { startTeams } from './teams.ts'

t.test('a limited role can join its own container by name or short ID', async t => {
  const { shop, admin, store, ask } = await startTeams(t, line =>
    line.startsWith('GET /images/') ? { Id: 'sha256:1' } : undefined,
  )
  const stored = (name: string) => store.view(tx => tx.byName('container', name)[0])
  const start = (name: string, digit: string) =>
    store.update(tx => {
      const container = { containerId: digit.repeat(64) }
      const status = make(v1.TaskStatus, { state: TaskState.RUNNING, container })
      const task = tx.resolve('task', tx.resolve('container', name).taskId)
      tx.update('task', { ...task, nodeId: 'm1', status })
    })
  for (const [name, stack, digit, NetworkMode] of [
    ['shop-web-1', 'shop', 'a', 'bridge'],
    ['shop-host-1', 'shop', 'b', 'host'],
    ['blog-web-1', 'blog', 'c', 'bridge'],
  ] as const) {
    const annotations = { name, labels: { [STACK_LABEL]: stack } }
    const engineConfig = Buffer.from(JSON.stringify({ HostConfig: { NetworkMode } }))
    const task = { container: { image: 'web:1' } }
    await admin.call('createContainer', { spec: { annotations, task, engineConfig } })
    await start(name, digit)
  }
  const join = (name: string, target: string) => {
    const HostConfig = { NetworkMode: `container:${target}` }
    const body = { Image: 'web:1', HostConfig }
    return ask(`POST /containers/create?name=${name}`, { token: shop.token, body })
  }

  for (const [at, target] of ['a'.repeat(64), 'a'.repeat(12), 'shop-web-1'].entries()) {
    const name = `shop-debug-${at}`
    let isAnswered = false
    const response = join(name, target).finally(() => {
      isAnswered = true
    })
    await until(
      async () => isAnswered || stored(name) !== undefined,
      10_000,
      () => `${name} was not stored`,
    )
    const spec = stored(name)?.spec
    if (spec) await start(name, String(at))
    t.match(await response, { status: 201, text: /"Id"/ }, target)
    t.match(spec && engineBody(spec), {
      HostConfig: { NetworkMode: `container:${'a'.repeat(64)}` },
    })
  }
  t.match(await join('shop-x', 'shop-host-1'), { status: 403, text: /host access/ })
  const missing = await join('shop-x', 'missing')
  for (const target of ['blog-web-1', 'c'.repeat(12)]) {
    const { status, text } = await join('shop-x', target)
    t.same([status, text], [403, missing.text.replace('missing', target)], 'reveals nothing')
  }
})
