// Goal: editing a container preserves its settings and data.
// Method: edit create bodies through the form.
import t from 'tap'
import { readRun } from '../../services/docker/containers/read-run.ts'
import type { Json } from '../../services/docker/json.ts'
import { shellLine } from '../../web/screens/form/command-line.ts'
import { currentBody, hostOf } from '../../web/screens/form/container-body.ts'
import { editContainer, mountWarnings } from '../../web/screens/form/container-edit.ts'
import { containerForm } from '../../web/screens/form/container-form.ts'
import { BLANK_FORM, type WorkloadForm } from '../../web/screens/form/fields.ts'
import { omittedSettings, runCommand } from '../../web/screens/form/run-command.ts'
import { validateForm } from '../../web/screens/form/validate.ts'

const REQUESTED = {
  Image: 'app:1',
  Env: ['A=1', 'constraint:node==h1'],
  User: '7',
  Labels: { 'skein.route': 'a.test,tls=off' },
  Volumes: { '/cache': {} },
  HostConfig: {
    NetworkMode: 'front',
    Binds: ['data:/data/:z'],
    Mounts: [{ Type: 'volume', Target: '/logs' }],
    PortBindings: { '80/tcp': [{ HostIp: '10.0.0.1', HostPort: '8000-8010' }] },
    Tmpfs: { '/run': '' },
  },
}
const volume = (Name: string, Destination: string) => ({
  Type: 'volume',
  Name,
  Destination,
  RW: true,
})
const INSPECTED = {
  Config: { Env: ['A=1', 'VERSION=1'] },
  HostConfig: { Memory: 2 ** 26, MemorySwap: 2 ** 27, RestartPolicy: { Name: 'always' } },
  Mounts: [volume('data', '/data'), volume('a1', '/cache'), volume('a2', '/logs')],
  NetworkSettings: { Networks: { back: { IPAddress: '10.0.1.2' }, front: { Aliases: ['www'] } } },
}
const spec = {
  annotations: { name: 'app', labels: {} },
  engineConfig: Buffer.from(JSON.stringify(REQUESTED)),
  asked: new Uint8Array(),
}
const body = currentBody(spec, INSPECTED, 'app')
const initial = containerForm('app', body)
const edited = (fields: Partial<WorkloadForm>): Json =>
  editContainer(body, { initial, form: { ...initial, ...fields } })

t.test('the new container has the volumes, networks and owner of the old one', async t => {
  const run = readRun(JSON.parse(JSON.stringify(edited({ image: 'app:2' }))))
  t.same(run.volumes, ['data', 'a1', 'a2'])
  t.match(run.spec.task?.networks, [{ target: 'front', aliases: ['www'] }, { target: 'back' }])
  t.same(run.config['Env'], ['A=1'], "the old image's variables are not copied")
  t.equal(run.spec.restartPolicy, 'always')
  t.match(currentBody(spec, INSPECTED, 'shop')['Labels'], { 'com.docker.stack.namespace': 'shop' })
})

t.test('an edit changes only its own fields', async t => {
  t.strictSame(edited({}), body)
  t.strictSame(edited({ limitMemory: '1g' }), {
    ...body,
    HostConfig: { ...hostOf(body), Memory: 2 ** 30 },
  })
  const changed = edited({
    mounts: initial.mounts.map(row => ({ ...row, isReadOnly: true })),
    ports: [...initial.ports, { published: '', target: '53', protocol: 'udp' }],
    routes: [{ address: 'B.test', port: '80' }],
  })
  t.same(hostOf(changed)['Binds'], ['data:/data/:ro,z', 'a1:/cache:ro'])
  t.match(hostOf(changed)['PortBindings'], REQUESTED.HostConfig.PortBindings)
  t.same(changed['Labels'], { ...REQUESTED.Labels, 'skein.route.more': 'b.test:80' })
})

t.test('the command masks values, and the settings that it lacks are listed', async t => {
  t.equal(
    shellLine([runCommand('app', body)], false).replaceAll('\\\n  ', ''),
    `docker run --detach --name app --label skein.route=a.test,tls=off --env 'A=••••••••' --env constraint:node==h1 --publish 10.0.0.1:8000-8010:80 --network name=front,alias=www --network back --volume data:/data/:z --volume a1:/cache --mount type=volume,source=a2,target=/logs --restart always --memory 64m --user 7 app:1`,
  )
  t.same(omittedSettings(body), ['Tmpfs'])
})

t.test('a new container in a stack is reachable by its short name', async t => {
  const form = { ...BLANK_FORM, name: 'db', stack: 'shop', image: 'db', networks: [{ name: 'n' }] }
  t.match(readRun(editContainer(undefined, { initial: BLANK_FORM, form })).spec, {
    annotations: { labels: { 'com.docker.stack.namespace': 'shop' } },
    task: { networks: [{ target: 'n', aliases: ['db'] }] },
  })
})

t.test('a hidden value is never written to a container', async t => {
  const form = containerForm('app', { Image: 'app', Env: ['A=(hidden)'] })
  const context = {
    kind: 'container',
    isNew: false,
    networks: new Map(),
    secrets: new Map(),
    volumes: new Map(),
  } as const
  t.match(validateForm({ initial: form, form }, context).get('env.0.value'), 'enter it again')
})

t.test('replacing or removing a volume warns that its path starts empty', async t => {
  const warnings = (mounts: WorkloadForm['mounts']) =>
    mountWarnings({ initial, form: { ...initial, mounts } })
  const named = initial.mounts.map(row => (row.source === 'a1' ? { ...row, source: 'cache' } : row))
  t.same(warnings(initial.mounts), [])
  t.match(warnings(named), [/cache starts empty unless cache .* stays in a1/])
  t.equal(warnings([]).length, 3)
})
