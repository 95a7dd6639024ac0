// Goal: a stack's project files can be downloaded only with the "secrets" permission on that stack.
import t from 'tap'
import { startHttpsApi } from './fixture.ts'

t.test('a limited role reads only the bundles of its stack', async t => {
  const { ask, roleOf, tokenOf } = await startHttpsApi(t)
  await roleOf('shop', ['view', 'secrets'], ['shop'])
  const token = await tokenOf('s', 'shop')
  const download = (stack: string) =>
    ask(`GET /_skein/bundles/${stack}/${'0'.repeat(64)}`, { token })
  t.match(await download('shop'), { status: 404, text: /no ready node has a copy/ })
  t.match(await download('crm'), { status: 404, text: /project files of stack crm.* not found/ })
  t.match(await download('shop%2F..%2Fcrm'), { status: 400 })
})
