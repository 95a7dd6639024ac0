// Goal: a limited role can mount the time zone and share a network namespace within its stack, and
// gains no host access from either.
// Method: create services and containers with the tokens of a limited role and an administrator.
import t from 'tap'
import { containerAccessOf } from '../../../../manager/access/container-access.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { startTeams } from './teams.ts'

const DENIED = { code: 'PermissionDenied', message: /"host" permission/ }

const running = (more: object = {}) => ({ task: { container: { image: 'web:1', ...more } } })
const joining = (name: string) => running({ networkMode: `service:${name}` })
const container = (name: string, HostConfig: object, stack = 'shop') => ({
  spec: {
    annotations: { name, labels: { [STACK_LABEL]: stack } },
    ...running(),
    engineConfig: Buffer.from(JSON.stringify({ HostConfig })),
  },
})

t.test('the time zone files can be mounted read-only', async t => {
  const { shop } = await startTeams(t)
  let count = 0
  const run = (host: object) => shop.call('createContainer', container(`c${count++}`, host))
  const ways = (source: string, readOnly: boolean) => [
    () =>
      shop.save(
        'shop',
        'shop_a',
        running({ mounts: [{ type: MountType.BIND, source, target: '/t', readOnly }] }),
      ),
    () => run({ Binds: [`${source}:/t:${readOnly ? 'ro' : 'rw'}`] }),
    () => run({ Mounts: [{ Type: 'bind', Source: source, Target: '/t', ReadOnly: readOnly }] }),
  ]
  for (const source of ['/etc/localtime', '/etc/timezone']) {
    for (const mount of ways(source, true)) await t.resolves(mount())
    for (const mount of ways(source, false))
      await t.rejects(mount(), { ...DENIED, message: /":ro".*"host" permission/ })
    for (const mount of ways(`${source}/../shadow`, true))
      await t.rejects(mount(), {
        ...DENIED,
        message: /(?:shadow|a host path)\) requires the "host"/,
      })
  }
  await t.rejects(run({ Binds: ['/etc/localtime:/t:ro,Z'] }), DENIED, 'Z relabels the file')
})

t.test('a service can join a service of its stack that has no host access', async t => {
  const { shop, admin, store, service } = await startTeams(t)
  await admin.save('shop', 'shop_vpn', running({ capAdd: ['NET_ADMIN'] }))
  await admin.save('shop', 'shop_host', running({ networkMode: 'host' }))
  await admin.save('shop', 'shop_via', joining('shop_host'))
  await admin.save('blog', 'blog_db')
  await t.resolves(shop.save('shop', 'shop_a', joining('shop_vpn')))
  for (const name of ['shop_host', 'shop_via', 'blog_db'])
    await t.rejects(shop.save('shop', 'shop_b', joining(name)), DENIED, name)
  const execNeedsHost = (name: string): boolean => {
    const { id, spec } = service(name)
    const task = make(v1.Task, { serviceId: id, spec: spec?.task ?? null })
    return store.view(tx => containerAccessOf(tx, { container: null, task })).hostAccess.length > 0
  }
  t.same(['shop_a', 'shop_via'].map(execNeedsHost), [false, true])

  await shop.save('shop', 'shop_host')
  await t.rejects(shop.save('shop', 'shop_b', joining('shop_host')), DENIED, 'it may roll back')
  const grant = () => admin.save('shop', 'shop_vpn', running({ networkMode: 'host' }))
  await t.rejects(grant(), /would extend to service shop_a/)
  await shop.remove('shop_a')
  await t.resolves(grant())
})

t.test('a container of Docker Compose can join a container of its project', async t => {
  const { shop, admin, store } = await startTeams(t)
  const targets = [
    container('aa', {}),
    container('bb', { NetworkMode: 'host' }),
    container('cc', {}, 'blog'),
  ]
  for (const target of targets) {
    await admin.call('createContainer', target)
    const { name } = target.spec.annotations
    const status = make(v1.TaskStatus, { container: { containerId: name.repeat(32) } })
    await store.update(tx =>
      tx.update('task', { ...tx.resolve('task', tx.resolve('container', name).taskId), status }),
    )
  }
  const join = (name: string) =>
    shop.call(
      'createContainer',
      container(`to-${name}`, { NetworkMode: `container:${name.repeat(32)}` }),
    )
  await t.resolves(join('aa'))
  for (const name of ['bb', 'cc', 'dd']) await t.rejects(join(name), DENIED, name)
  await t.rejects(shop.call('updateContainer', { id: 'bb', name: 'aa'.repeat(32) }), DENIED)
})
