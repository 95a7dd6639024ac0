// Goal: what the working revision needs is kept, and a user who removes it ends the watch.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import { referredBy } from '../../../../manager/workloads/stack/lifecycle/leaving.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { aSite, spec } from './site.ts'

async function aUser(t: Test) {
  const site = await aSite(t)
  const { control } = site
  const annotations = { name: 'old' }
  const secretSpec = make(v1.SecretSpec, { annotations, data: Buffer.from('x') })
  const { secret } = await control.createSecret({ spec: secretSpec }, caller)
  const network = { spec: { annotations, driver: 'overlay' } }
  await control.createNetwork(make(v1.CreateNetworkRequest, network), caller)
  await control.createVolume(make(v1.CreateVolumeRequest, { spec: { annotations } }), caller)
  const container = {
    secrets: [{ secretName: 'old', file: { name: 'key' } }],
    mounts: [{ type: MountType.VOLUME, source: 'old', target: '/data', readOnly: true }],
  }
  await site.deploy(spec('web', 'v1', { task: { container, networks: [{ target: 'old' }] } }))
  return { ...site, secretId: secret?.id ?? '' }
}

for (const method of ['removeSecret', 'removeNetwork', 'removeVolume'] as const)
  t.test(`${method} ends the watch after an update, but not a fallback`, async t => {
    const { control, deploy, service, secretId } = await aUser(t)
    const request = { id: 'old', force: false, nodeId: '' }
    await deploy(spec('web', 'bad'))
    await t.rejects(async () => control[method](request, caller), /in use by service web/)
    await deploy(spec('web', 'v2'))
    t.ok(referredBy(service('web')).includes(secretId))
    await control[method](request, caller)
    t.equal(service('web').workingSpec, null)
  })
