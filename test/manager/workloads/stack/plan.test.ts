// Goal: a plan reports a new image in one line, however many fields the managers derive from it.
// Method: deploy into an in-memory store with images resolved as a registry would resolve them.
import t from 'tap'
import { declaredStack } from '../../../../manager/workloads/stack/model/declared.ts'
import { deployInto } from '../../../../manager/workloads/stack/deploy.ts'
import { declaredSettings } from '../../../../manager/workloads/stack/backup/declared-settings.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { parseCompose } from '../../../../services/compose/parse.ts'
import { deployRequest } from '../../../../services/compose/request/request.ts'
import { bench, caller } from '../../api/fixture.ts'

t.test('a changed image or config is one line', async t => {
  const { store } = await bench()
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  let ids = 0
  const deploy = async (image: string, digit: string, platforms: string[], content = 'one') => {
    const text = `name: shop\nservices: { web: { image: "${image}", configs: [c] } }\nconfigs: { c: { content: ${content} } }`
    const stack = parseCompose(text, { fileName: 'compose.yaml', env: {} })
    const request = deployRequest(stack, { prune: false, dryRun: false })
    const hash = `sha256:${digit.repeat(64)}`
    const pin = { id: hash, content: hash, digest: hash, platforms }
    const declared = {
      ...declaredStack(request, { nowMs: 1, author: 'm1' }, () => `id${ids++}`),
      images: new Map([['shop_web', { pin, running: [] }]]),
    }
    const { steps } = await store.update(tx =>
      deployInto(tx, declared, declaredSettings(caller, 1)),
    )
    return steps.find(({ kind }) => kind === 'service')
  }
  const many = ['linux/amd64', 'linux/arm/v7', 'linux/arm64', 'linux/s390x']
  await deploy('nginx:1', 'a', ['linux/386'])
  const tagged = await deploy('nginx:2', 'b', many)
  t.strictSame(tagged?.details, ['task.container.image: nginx:1 → nginx:2'])
  t.equal(tagged?.fields.length, 9, 'JSON output still has every field')
  t.strictSame((await deploy('nginx:2', 'c', many))?.details, [
    'task.container.image: nginx:2 (bbbbbbbbbbbb) → nginx:2 (cccccccccccc)',
  ])
  t.match(
    (await deploy('nginx:2', 'c', many, 'two'))?.details.join('\n'),
    /^task\.container\.configs\[0]\.configName: shop_c → shop_c-\w{8}$/,
  )
})
