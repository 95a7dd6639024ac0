// Goal: a stored container whose node was removed can be listed, inspected and removed.
// Method: run the API with an in-memory store and no control loops, so that the container stays in
// the store.
import t from 'tap'
import { BODY, image, rig } from './engines.ts'

t.test('a container on a removed node is shown as lost, and rm frees its name', async t => {
  const api = await rig(t, { m1: image, w1: image })
  const create = () => api.ask('POST', '/containers/create?name=box', BODY)
  t.equal((await create()).status, 201)
  await api.store.update(tx => tx.delete('node', 'w1'))
  t.match(await create(), { status: 409, text: /already in use/ })
  t.match((await api.ask('GET', '/containers/box/json')).json, {
    State: { Dead: true, Error: 'lost: its node w1 was removed from the cluster' },
  })
  t.match(await api.ask('POST', '/containers/box/start'), {
    status: 503,
    text: /on node w1, which was removed from the cluster/,
  })
  t.equal((await api.ask('DELETE', '/containers/box')).status, 204)
  t.equal(api.store.view(tx => tx.list('container')).length, 0)
})

t.test('docker ps lists the lost container until it is removed', async t => {
  const engine = (line: string) =>
    line.startsWith('GET /containers/json') ? { json: [] } : image(line)
  const api = await rig(t, { m1: engine, w1: engine })
  const states = async () =>
    ((await api.ask('GET', '/containers/json')).json as { State: string }[]).map(row => row.State)
  await api.ask('POST', '/containers/create?name=box', BODY)
  await api.store.update(tx => tx.delete('node', 'w1'))
  t.same(await states(), ['dead'])
  t.equal((await api.ask('DELETE', '/containers/box?force=1')).status, 204)
  t.same(await states(), [])
})

t.test('a bind mount adds no constraint, because the managers track its path', async t => {
  const engine = (line: string) =>
    line.startsWith('GET /_skein/paths') ? { json: { '/everywhere': 'directory' } } : image(line)
  const api = await rig(t, { m1: engine, w1: engine })
  await api.store.update(tx => tx.delete('node', 'w2'))
  const constraintsWith = async (name: string) => {
    const body = { ...BODY, HostConfig: { Binds: [`/${name}:/data`] } }
    await api.ask('POST', `/containers/create?name=${name}`, body)
    return api.store.view(tx => {
      const { spec, taskId } = tx.resolve('container', name)
      return [spec?.task, tx.get('task', taskId)?.spec].map(each => each?.placement?.constraints)
    })
  }
  t.same(await constraintsWith('new'), [[], []])
  t.same(await constraintsWith('everywhere'), [[], []])
})
