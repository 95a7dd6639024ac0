// Goal: a deploy prints a readable plan and only new remarks, and --fail-on changes nothing.
// Method: run CLI commands over gRPC against the real control API with an in-memory store.
import t from 'tap'
import { applyUnlessMarked } from '../../cli/stack/fail-on.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { realControl } from './real-control.ts'

const file = (web: string, top = ''): string => `name: shop\n${top}services:\n  web: { ${web} }\n`

async function aProject(test: Parameters<typeof realControl>[0]) {
  const { skein, files, store } = await realControl(test)
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const deploy = (text: string, ...flags: string[]) => {
    files.set('/f.yml', text)
    return skein('deploy', '-d', ...flags, '/f.yml')
  }
  return { skein, store, deploy }
}

t.test('--fail-on rejects a marked step of a deploy, a dry run and a rollback', async t => {
  const { skein, store, deploy } = await aProject(t)
  await deploy(file('image: img:0'))
  t.match(await deploy(file('image: img:1'), '--fail-on', 'any'), { code: 0 })
  await store.update(tx => {
    const [service] = tx.list('service')
    const task = make(v1.Task, {
      id: 'web1',
      serviceId: service?.id ?? '',
      slot: 1,
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.RUNNING, container: { sockets: { names: ['80/tcp'] } } },
    })
    tx.create('task', { ...task, spec: service?.spec?.task ?? null })
  })
  const version = store.view(tx => tx.version)
  const rejected = { code: 10, stdout: /! interruption: /, stderr: /service shop_web: interr/ }
  const next = file('image: img:2')
  t.match(await deploy(next, '--fail-on', 'interruption'), rejected)
  t.match(await deploy(next, '--fail-on', 'any', '--dry-run', '--exit-code'), rejected)
  t.match(await skein('stack', 'rollback', '-d', '--to', '1', '--fail-on', 'any', 'shop'), rejected)
  t.match(await deploy(next, '--fail-on', 'all'), { code: 125 })
  t.equal(
    store.view(tx => tx.version),
    version,
  )
  t.match(await deploy(next, '--fail-on', 'data-left-behind'), { code: 0 })
})

t.test('--fail-on changes nothing if the leader would ignore it', async t => {
  const preview = make(v1.DeployStackResponse, {})
  const dryRuns: boolean[] = []
  const apply = async (dryRun: boolean) => (dryRuns.push(dryRun), preview)
  await t.rejects(applyUnlessMarked({ failOn: ['any'] }, apply), /older than 0\.6/)
  t.strictSame(dryRuns, [true])
  await applyUnlessMarked({}, apply)
  t.strictSame(dryRuns, [true, false], 'other deploys make only one request')
})

t.test('a remark is shown when it is new, and counted afterwards', async t => {
  const { deploy } = await aProject(t)
  const web = 'image: img, container_name: web, command: "$UNSET"'
  const first = await deploy(file(web))
  t.match(first.stderr, /UNSET[^]*container_name[^]*has no tag/)
  const edited = file(`${web}, user: me`, 'version: "2"\n')
  const { stderr } = await deploy(edited)
  t.match(stderr, /UNSET[^]*version 2 is treated[^]*Not shown: 2 warnings .*--all-warnings/)
  t.notMatch(stderr, /container_name|has no tag/, 'although the line has moved')
  const all = await deploy(edited, '--dry-run', '--all-warnings')
  t.equal(all.stderr.match(/^Warning: /gm)?.length, 4)
})

t.test('a plan lists routes and volumes, and has neither JSON nor variable values', async t => {
  const { deploy } = await aProject(t)
  const more = [
    'volumes: ["data:/data"]',
    'healthcheck: { test: [CMD, check], interval: 5s }',
    'networks: [default, back]',
    'x-skein: { routes: [{ host: shop.example.com, port: 80 }] }',
    'post_start: [{ command: [warm], environment: { KEY: hunter2 } }]',
  ]
  const full = file(`image: img:1, ${more.join(', ')}`, 'volumes: { data: }\nnetworks: { back: }\n')
  const first = await deploy(full, '--dry-run')
  t.match(first, { stderr: '', stdout: /\+ volume {3}shop_data\n[^]*serves shop.example.com\n/ })
  await deploy(file('image: img:1'))
  const { stdout } = await deploy(full, '--dry-run')
  t.match(stdout, /healthcheck: \+ test CMD \(hidden\), interval 5s/)
  t.match(stdout, /target shop_back|→ shop_back/)
  t.match(stdout, /env\[KEY\]: \+ KEY=\(hidden\)/)
  t.notMatch(stdout, /[{}"]|hunter2/)
})
