// Goal: a link starts no old image on data that a new one has run on, unless the file asks for it.
// Method: push commits whose image "bad" crashes, to a leader with in-memory agents.
import t from 'tap'
import { MountType } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { aSpec } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, web } from './fixture.ts'

const volumeLabels = { [STACK_LABEL]: 'shop' }
const mounts = [{ type: MountType.VOLUME, source: 'shop_data', target: '/data', volumeLabels }]
const db = (image: string, env: string[] = []) =>
  aSpec('shop_db', { task: { container: { image, mounts, env } } })

const CASES = [
  ['its new image crashes on the data', [db('bad'), web('v1')], false, 'GIT_FAILED', 'bad'],
  ['its new image works, but another fails', [db('v2'), web('bad')], false, 'GIT_FAILED', 'v2'],
  ['the file declares atomic', [db('bad'), web('v1')], true, 'GIT_ROLLED_BACK', 'v1'],
  ['only its variables change', [db('v1', ['A=1']), web('bad')], false, 'GIT_ROLLED_BACK', 'v1'],
] as const

for (const [name, services, declaresAtomic, state, image] of CASES)
  t.test(`a service with data has image ${image} if ${name}`, async t => {
    const s = await aLinkedStack(t)
    s.server.declaresAtomic = declaresAtomic
    await s.push('c1', [db('v1'), web('v1')], 0)
    await s.link()
    await s.run(90 * SECOND)
    await s.push('c2', services, 120 * SECOND)
    t.strictSame(
      [await s.attempt(), s.service('shop_db').spec?.task?.container?.image, s.image()],
      [`2 c2 ${state}`, image, 'v1'],
    )
    if (state !== 'GIT_FAILED') return
    t.match((await s.status()).link?.attempt?.message, /not rolled back: .* data of shop_db/)
    await s.push('c3', [db('v3'), web('v3')], 120 * SECOND)
    t.equal(await s.attempt(), '3 c3 GIT_SUCCEEDED', 'the link deploys the fix')
  })
