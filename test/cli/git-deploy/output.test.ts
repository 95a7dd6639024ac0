// Goal: a link's output lists its Compose files and new ports, and warns about an override file.
// Method: run the deploy command as an attempt does, against the real control API.
import t, { type Test } from 'tap'
import { CheckoutFiles } from '../../../cli/git-deploy/checkout.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { realControl } from '../real-control.ts'

const db = (keys: string): string => `services: { db: { image: postgres, ${keys} } }`
const FILES = { 'compose.yml': db(''), 'compose.override.yml': db('ports: ["5432:5432"]') }

async function start(t: Test, isLink = true) {
  const local = { info: async () => make(v1.LocalInfoResponse, {}) }
  const builds = new Map<string, string>()
  const attempt = { variables: {}, files: new CheckoutFiles(process.cwd(), []), builds }
  const { skein, files, store } = await realControl(t, local, {}, isLink ? { attempt } : {})
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  return async (given: Record<string, string>, ...flags: string[]): Promise<string> => {
    for (const [name, text] of Object.entries(given)) files.set(`${process.cwd()}/${name}`, text)
    const { code, stdout, stderr } = await skein('deploy', '-d', '--name=shop', ...flags)
    if (code !== 0) throw new Error(stderr)
    return stdout + stderr
  }
}

t.test('warns only about an override file that a link has picked up automatically', async t => {
  const deploy = await start(t)
  const found = await deploy(FILES)
  t.match(found, /Warning: compose.override.yml is applied.*git link shop --file compose.yml\n/)
  t.match(found, /shop_db\n.*\n +publishes \*:5432->5432\/tcp\n/)
  const chosen = [
    await deploy({}, '--file=compose.yml', '--file=compose.override.yml'),
    await deploy({ '.env': 'COMPOSE_FILE=compose.yml:compose.override.yml' }),
    await (await start(t, false))(FILES),
  ]
  for (const output of chosen) t.notMatch(output, /is applied/)
  for (const output of [found, ...chosen])
    t.match(output, 'Compose files: compose.yml, compose.override.yml\n')
})

t.test('lists a single file, and included and extended files', async t => {
  const deploy = await start(t)
  t.match(await deploy({ 'compose.yml': db('') }), 'Compose files: compose.yml\n')
  const output = await deploy({
    'compose.yml': 'include: [db/part.yml]',
    'db/part.yml': db('extends: { file: base.yml, service: db }'),
    'db/base.yml': db(''),
  })
  t.match(output, 'Compose files: compose.yml, db/part.yml, db/base.yml\n')
})

t.test('lists the ports that are new or open on more addresses, and no others', async t => {
  const deploy = await start(t)
  await deploy({ 'compose.yml': db('ports: ["81:81", "127.0.0.1:5432:5432"]') })
  const ports = 'ports: ["5432:5432", "81:81", "9000", { target: 90, published: 90, mode: host }]'
  const opened = await deploy({ 'compose.yml': db(ports) })
  t.match(opened, 'publishes *:90->90/tcp, *:5432->5432/tcp, *->9000/tcp\n')
  t.notMatch(await deploy({ 'compose.yml': db(`${ports}, user: app`) }), /publishes/)
})
