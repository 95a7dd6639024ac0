// Goal: the console calls anonymous volumes after their tasks, and removes them with a container.
// Method: drive Chromium against an in-process cluster with a simulated engine.
import t from 'tap'
import { done, ok } from '../../daemon/api/http/response.ts'
import { setAside } from '../../manager/state/set-aside.ts'
import { make } from '../../proto/codec.ts'
import type { ContainerLaunch } from '../../proto/console.ts'
import { v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { withVolumeTitles } from '../../services/data/volume-title.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'
import { addContainers } from './simulated-containers.ts'

const hash = (digit: string): string => digit.repeat(64)
const [KEPT, LEFT] = [hash('a'), hash('b')]
const HASH = /[\da-f]{64}/

const harbour = await Harbour.bare(['h1', 'h2'])
const { store } = harbour.world
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const open = (path: string): Promise<unknown> => page.goto(`http://${host}/#${path}`)

t.test('removing an edited container removes its anonymous volumes, and no others', async t => {
  const [own, shared, named] = [hash('1'), hash('2'), hash('3')]
  const Binds = [`${named}:/named`, 'data:/data']
  const mounted = { '/own': own, '/shared': shared, '/named': named, '/data': 'data' }
  const Mounts = Object.entries(mounted).map(([Destination, Name]) => {
    return { Type: 'volume', Name, Source: '', Destination, RW: true }
  })
  const requests = await addContainers(harbour, {
    app: { image: 'app:1', status: { state: 'running' } },
  })
  let body: ContainerLaunch['body'] = {}
  const create = async (next: typeof body): Promise<void> => {
    body = next
    await store.update(tx => {
      const container = tx.resolve('container', 'app')
      const engineConfig = Buffer.from(JSON.stringify(body))
      const spec = make(v1.StandaloneContainerSpec, { ...container.spec, engineConfig })
      tx.update('container', { ...container, spec })
    })
  }
  await create({
    Image: 'app:1',
    HostConfig: { Binds, Mounts: [{ Type: 'volume', Target: '/shared' }] },
  })
  // The container is replaced in place, because other tests cover the steps of a replacement.
  await page.route('**/api/containers', async route => {
    await create((route.request().postDataJSON() as ContainerLaunch).body)
    await route.fulfill({ json: { warning: '' } })
  })
  const removed: string[] = []
  const otherwise = harbour.calls.docker.bind(harbour.calls)
  const docker: typeof otherwise = async (call, caller) => {
    const [, kind, name = '', action] = call.path.split('/')
    if (kind === 'volumes') {
      if (name === shared) throw new StatusError('AlreadyExists', 'volume is in use')
      removed.push(name)
      return done(204)
    }
    const response = await otherwise(call, caller)
    if (kind !== 'containers' || action !== 'json' || !('json' in response)) return response
    return ok({ ...(response.json as object), Config: body, Mounts })
  }
  Object.assign(harbour.calls, { docker })

  for (const Image of ['app:2', 'app:3']) {
    await open('/containers/app/edit')
    await user.fill({ Image })
    await user.press('Save changes')
    await page.getByRole('heading', { name: 'app', exact: true }).waitFor()
  }
  await user.press('Remove…')
  await user.dialog.getByLabel('Also remove anonymous volumes').check()
  await user.sees(`docker volume rm ${own} ${shared}`, user.dialog)
  await user.confirm('Remove')
  await user.heading('Containers')
  t.same(requests, ['rm app'])
  t.same(removed, [own])
})

t.test('the drain preview, set-aside rows and problems show no hashes', async t => {
  await harbour.deploy('name: shop\nservices:\n  db:\n    image: db:1\n')
  await harbour.world.run(5_000)
  await Promise.all(harbour.world.parts.loops.map(loop => loop.stop()))
  const nodeId = await store.update(tx => {
    const service = tx.resolve('service', 'shop_db')
    const nodeId = tx.list('task').find(each => each.serviceId === service.id)?.nodeId ?? ''
    const slots = [{ slot: 1, nodeId, volumes: { '/data': KEPT } }]
    const { keptVolumes } = make(v1.Service, { keptVolumes: { slots } })
    tx.update('service', { ...service, keptVolumes })
    const spec = { annotations: { name: KEPT } }
    tx.create('volume', make(v1.Volume, { id: KEPT, spec, owner: 'shop', copies: [{ nodeId }] }))
    const details = { nodeId, owner: 'shop', reason: 'left by a replaced task', atMs: Date.now() }
    for (const [name, from, bytes] of [
      [LEFT, 'shop_db.1:/data', 12e9],
      [`${KEPT}-before-0123abcd`, KEPT, 13e9],
    ] as const)
      setAside(tx, { ...details, id: name, name, from, bytes })
    return nodeId
  })
  await open('/')
  const problems = page.getByRole('list', { name: 'Problems' })
  await user.sees('set aside from', problems)
  const text = await problems.innerText()
  t.match(text, 'shop_db.1:/data (set aside) keeps 12')
  t.match(text, `skein volume rm ${LEFT}`)
  t.notMatch(text.replace(/skein .*/g, ''), HASH)

  await open(`/nodes/${nodeId}`)
  await user.press('Drain…')
  const preview = await page.getByRole('list', { name: 'Drain preview' }).innerText()
  t.match(preview, 'Volume shop_db.1:/data')
  t.notMatch(preview, HASH)
  await page.keyboard.press('Escape')

  await user.open('Volumes')
  await user.sees('(set aside)')
  t.notMatch(await page.getByRole('table').innerText(), HASH)
  t.equal(
    withVolumeTitles(
      `image a@sha256:${KEPT}`,
      [],
      store.view(tx => tx.list('service')),
    ),
    `image a@sha256:${KEPT}`,
  )
})

t.test('a set-aside row has its size, and restores the data', async t => {
  const row = page.getByRole('row').filter({ hasText: LEFT.slice(0, 12) })
  t.match(await row.innerText(), /Left by a replaced task.*12\sGB/s)
  await user.press('Restore…', row)
  await user.sees(`skein volume restore --set-aside ${LEFT}`, user.dialog)
  await user.confirm('Replace data')
  t.equal(store.view(tx => tx.get('volume', KEPT))?.move?.restore?.setAside, LEFT)
  t.same(faults, [])
})
