// Goal: a limited role cannot exceed the priority that its role allows.
// Method: create and change services through each API with the token of such a role.
import t from 'tap'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { startTeams } from './teams.ts'

const DENIED = { code: 'PermissionDenied', message: /may use at most \d+.*--max-priority/ }

const specOf = (priority: number, replicas = 1) =>
  aSpec('shop_web', {
    annotations: { name: 'shop_web', labels: { [STACK_LABEL]: 'shop' } },
    replicated: { replicas },
    priority,
  })

t.test('the limit is 0 until the role raises it', async t => {
  const { shop, admin, ask, call, service } = await startTeams(t)
  const update = (priority: number, replicas?: number) => ({
    id: 'shop_web',
    spec: specOf(priority, replicas),
  })
  await t.rejects(shop.call('createService', { spec: specOf(1) }), DENIED)
  await t.rejects(shop.call('deployStack', { name: 'shop', services: [specOf(1)] }), DENIED)
  const body = {
    Name: 'shop_web',
    Labels: { [STACK_LABEL]: 'shop' },
    TaskTemplate: { ContainerSpec: { Image: 'web:1' } },
  }
  const { token } = shop
  t.match(await ask('POST /services/create', { token, body: { ...body, Priority: 1 } }), {
    status: 403,
  })
  await shop.call('createService', { spec: specOf(-1) })
  await t.rejects(shop.call('updateService', update(1)), DENIED)

  await admin.call('updateService', update(5))
  await t.rejects(shop.call('updateService', update(5, 9)), DENIED, 'more tasks would evict more')
  await shop.call('updateService', update(0))
  await t.rejects(shop.call('updateService', { id: 'shop_web', rollback: true }), DENIED)

  const spec = { rights: ['view', 'deploy'], stacks: ['shop'], maxPriority: 5 }
  await call(admin.token, 'Access', 'updateRole', { id: 'shop', spec })
  await shop.call('updateService', update(5))
  await t.rejects(shop.call('updateService', update(6)), DENIED)

  const version = service('shop_web').meta?.version
  const answer = await ask(`POST /services/shop_web/update?version=${version}`, { token, body })
  t.match(answer, { status: 200 })
  t.equal(service('shop_web').spec?.priority, 5, 'a client that lacks the field keeps it')
})
