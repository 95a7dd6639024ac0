// Goal: after a rollback, nothing that a user does in the console brings the bad image back.
// Method: send the console's JSON requests to the control API, with in-memory engines and an
// in-memory registry.
import t from 'tap'
import { callMethod } from '../../../daemon/api/console/bridge.ts'
import { deployText } from '../../../daemon/api/console/stack.ts'
import type { UserCalls } from '../../../daemon/api/https/site.ts'
import { caller } from '../../manager/api/fixture.ts'
import { documentContext } from '../../support/documents.ts'
import { IMAGE, imageCluster } from './fake-images.ts'

const SERVICE = 'shop_web'

for (const origin of ['build', 'push'])
  t.test(`the console keeps a rolled-back ${origin} out`, async t => {
    const { control, clock, registry, engines, service, start } = await imageCluster({
      m1: 'graph',
    })
    const handlers = control as unknown as Record<string, (...args: unknown[]) => Promise<never>>
    const calls = {
      unary: (_service: string, method: string, request: unknown) =>
        handlers[method]?.(request, caller),
    } as unknown as UserCalls
    const publish = (label: string): void => {
      clock.advance(1_000)
      if (origin === 'push') registry.labels.push(label)
      else engines.m1.build(label)
    }
    const deploy = async (mode: string): Promise<readonly string[]> => {
      clock.advance(1_000)
      const text = `services: { web: { image: "${IMAGE}", environment: [MODE=${mode}] } }`
      return (
        await deployText(documentContext(calls, caller), { name: 'shop', text, dryRun: false })
      ).warnings
    }
    for (const label of ['good', 'bad']) {
      publish(label)
      await deploy('fast')
    }
    t.equal(await start('m1', SERVICE), 'bad')
    await callMethod(calls, 'Control/rollBackStack', { name: 'shop', revision: 1 }, caller)

    const warnings = await deploy('safe')
    t.equal(await start('m1', SERVICE), 'good', 'after an edit of the compose file')
    t.match(warnings.join(), `skein service update --image ${IMAGE} ${SERVICE}`)

    publish('fixed')
    const { spec } = service(SERVICE)
    const restarted = { ...spec, task: { ...spec?.task, forceUpdate: 1 } }
    const restart = { id: SERVICE, spec: restarted, refreshImage: false }
    await callMethod(calls, 'Control/updateService', restart, caller)
    t.equal(await start('m1', SERVICE), 'good', 'Restart does not even take a newer image')
    await deploy('safe')
    t.equal(await start('m1', SERVICE), 'fixed', 'a deploy takes a newer image')
  })
