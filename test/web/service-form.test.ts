// Goal: the service form preserves what it does not show, and its equivalent command gives the same
// spec as the form.
// Method: generate specs with the CLI's flags, edit them randomly, and run each equivalent command
// through the CLI's own parser.
import * as fc from 'fast-check'
import t from 'tap'
import { command as createCommand } from '../../cli/commands/service/create.ts'
import { command as updateCommand } from '../../cli/commands/service/update.ts'
import type { CommandContext } from '../../cli/context.ts'
import { envEntries } from '../../cli/flags/values.ts'
import { createSpec } from '../../cli/spec/create.ts'
import { Flags } from '../../cli/spec/flags.ts'
import { referencesIn } from '../../cli/spec/references.ts'
import { updateSpec } from '../../cli/spec/update.ts'
import { make } from '../../proto/codec.ts'
import { type ServiceSpec, v1 } from '../../proto/index.ts'
import { shellWords } from '../../services/format/shell-words.ts'
import { withDefaults } from '../../services/spec/defaults.ts'
import { describeChange, diffSpecs } from '../../services/spec/diff.ts'
import { shellLine } from '../../web/screens/form/command-line.ts'
import { LIST_NAMES, type WorkloadForm } from '../../web/screens/form/fields.ts'
import { rebased } from '../../web/screens/form/merge.ts'
import { describeEdit } from '../../web/screens/form/plan.ts'
import { editService } from '../../web/screens/form/service-edit.ts'
import { serviceEffect } from '../../web/screens/form/service-effects.ts'
import { NEW_SERVICE, serviceForm } from '../../web/screens/form/service-form.ts'
import { type FormContext, validateForm } from '../../web/screens/form/validate.ts'
import { withDotEnv } from '../../web/screens/form/variables.ts'
import { withUpdateConfigs } from '../../services/spec/default-order.ts'

const ids = (...names: string[]) => new Map(names.map(name => [name, `id-${name}`]))
const objects = (all: ReadonlyMap<string, string>) =>
  [...all].map(([name, id]) => ({ id, spec: { annotations: { name } } }))
const EDITING: FormContext = {
  kind: 'service',
  isNew: false,
  networks: ids('front', 'back', 'apps'),
  secrets: ids('pw', 'key'),
  volumes: ids('data'),
}
const CREATING = { ...EDITING, isNew: true }
const references = referencesIn({
  networks: objects(EDITING.networks).map(each => make(v1.Network, each)),
  secrets: objects(EDITING.secrets).map(each => make(v1.Secret, each)),
  configs: objects(ids('rates')).map(each => make(v1.Config, each)),
})

/** Returns the spec that the CLI sends for a command line. */
function run(line: string, stored?: ServiceSpec): ServiceSpec {
  const [, , verb, ...words] = shellWords(line)
  const command = (verb === 'create' ? createCommand : updateCommand)({} as CommandContext)
  command
    .action(() => {})
    .exitOverride()
    .parse(words, { from: 'user' })
  const flags = new Flags(command.opts())
  const env = envEntries(flags.added('env'), [], {})
  if (stored) return updateSpec(make(v1.Service, { spec: stored as never }), flags, references, env)
  const [image = '', ...args] = command.args
  return createSpec({ name: flags.text('name') ?? '', image, args, flags, references, env })
}

const differences = (a: ServiceSpec, b: ServiceSpec): readonly string[] =>
  diffSpecs(withDefaults(withUpdateConfigs(a)), withDefaults(withUpdateConfigs(b))).map(
    describeChange,
  )
const service = (flags: string): ServiceSpec =>
  run(`skein service create --name web ${flags} img:1 sh -c 'echo "$A" b'`)

const specs = fc
  .subarray([
    `-e A=1 -e 'B=x y' -e BARE -e 'PEM=a\nb' -e EMPTY= -e 'TOKEN=(hidden)'`,
    '-p 80:80 -p 8080:80 -p 53/udp',
    '-p published=90,target=90,mode=host,host_ip=10.0.0.1,name=admin',
    '--route a.example.com/api:80,strip_path,tls=off,allow=10.0.0.0/8,sticky',
    `--route 'b.example.com/x,exact,request_header=X-A:1,basic_auth=ann:hash,forward_auth=auth:80/v'`,
    '--network name=front,alias=www,ip=10.0.1.5 --network back',
    '--mount source=data,target=/data,volume-nocopy,volume-opt=o=1,volume-locality=preferred',
    '--mount type=bind,source=/srv,target=/srv,readonly,bind-propagation=rslave',
    '--mount type=tmpfs,target=/tmp,tmpfs-size=1m,tmpfs-mode=700',
    '--secret source=pw,target=db,uid=7,mode=0400,on-change=signal:HUP --config rates',
    '--limit-memory 1000001 --limit-cpu 0.25 --generic-resource gpu=1 --memory-swappiness 3',
    `--health-cmd 'curl -f "x"' --health-interval 90s --health-start-interval 1s`,
    `--constraint 'node.role == manager' --placement-pref spread=node.labels.zone`,
    '--user 7 --cap-add NET_ADMIN --label a=b --update-order start-first --entrypoint /init',
    '--replicas 0 --restart-condition none --log-driver local --endpoint-mode dnsrr',
  ])
  .map(flags => service(flags.join(' ')))

const pick = fc.constantFrom
const text = fc.string({ unit: pick(...`a-= ,'"$\\\n;é`.split('')), maxLength: 5 })
const ROWS = {
  env: { name: pick('A', 'B', 'C', ' D '), value: text },
  ports: {
    published: pick('', '81', '82'),
    target: pick('80', '91'),
    protocol: pick('tcp', 'udp'),
  },
  routes: {
    address: pick('c.example.com', 'https://D.example.com/x/', 'e.test:81'),
    port: pick('', '82'),
  },
  networks: { name: pick('front', 'back', 'apps', 'host') },
  mounts: { source: pick('logs', '/a,b'), target: pick('/data', '/x y'), isReadOnly: fc.boolean() },
  secrets: { name: pick('pw', 'key'), file: pick('', 'f') },
  constraints: { expression: pick('node.role==worker', ' node.labels.a != b') },
}

/** Each step sets some fields, or adds, changes or removes a row. */
const steps: fc.Arbitrary<(form: WorkloadForm) => WorkloadForm> = fc.oneof(
  fc
    .record(
      {
        image: pick('img:2', ' img:3 '),
        command: pick('', `-c 'a  b' "it's"`),
        replicas: pick('0', '3'),
        limitCpu: pick('', '1.5'),
        reserveMemory: pick('', '1 GB'),
        healthCmd: pick('', `test -f '/a b'`),
        healthInterval: pick('', '5s'),
        healthRetries: pick('', '2'),
      },
      { requiredKeys: [] },
    )
    .map(fields => (form: WorkloadForm) => ({ ...form, ...fields })),
  ...LIST_NAMES.map(list => {
    const fields: Record<string, fc.Arbitrary<unknown>> = ROWS[list]
    return fc
      .tuple(fc.record(fields), fc.record(fields, { requiredKeys: [] }), fc.nat(4), fc.boolean())
      .map(([row, part, at, removes]) => (form: WorkloadForm) => {
        const rows: readonly object[] = form[list]
        const replacement =
          at >= rows.length ? [{ ...row }] : removes ? [] : [{ ...rows[at], ...part }]
        return { ...form, [list]: rows.toSpliced(at, 1, ...replacement) }
      })
  }),
)
const edits = fc
  .array(steps, { minLength: 1, maxLength: 6 })
  .map(all => (form: WorkloadForm) => all.reduce((edited, step) => step(edited), form))

t.test('an untouched form has no errors and no changes, and gives the same spec', async t => {
  const isPreserved = (spec: ServiceSpec): void => {
    const edit = {
      initial: serviceForm(spec, EDITING.networks),
      form: serviceForm(spec, EDITING.networks),
    }
    const found = [...validateForm(edit, EDITING), ...describeEdit(edit, true)]
    const changes = diffSpecs(spec, editService(spec, edit, EDITING).spec)
    if (found.length + changes.length > 0) throw new Error(JSON.stringify([found, changes]))
  }
  await t.resolves(fc.assert(fc.property(specs, isPreserved), { numRuns: 60 }))
  for (const flags of ['--mode global', '--schedule @daily', '--no-healthcheck', '--network host'])
    t.doesNotThrow(() => isPreserved(service(flags)), flags)
})

t.test('the equivalent command gives the same spec as the form', async t => {
  const compare = (stored: ServiceSpec | undefined, initial: WorkloadForm, form: WorkloadForm) => {
    const context = stored ? EDITING : CREATING
    fc.pre(validateForm({ initial, form }, context).size === 0)
    const { spec, command } = editService(stored, { initial, form }, context)
    const line = shellLine([command], true)
    const found = differences(spec, run(line, stored))
    if (found.length > 0) throw new Error(`${line}\n${found.join('\n')}`)
  }
  const updates = fc.property(specs, edits, (spec, edit) => {
    const initial = serviceForm(spec, EDITING.networks)
    compare(spec, initial, edit(initial))
  })
  const creates = fc.property(
    edits,
    pick('', 'shop'),
    pick('replicated', 'global'),
    (edit, stack, mode) =>
      compare(
        undefined,
        NEW_SERVICE,
        edit({ ...NEW_SERVICE, name: 'db', image: 'i', stack, mode }),
      ),
  )
  const numRuns = 200
  await fc.assert(updates, { numRuns })
  await fc.assert(creates, { numRuns })
  t.pass()
})

function edited(flags: string, change: (form: WorkloadForm) => Partial<WorkloadForm>) {
  const stored = service(flags)
  const initial = serviceForm(stored, EDITING.networks)
  const edit = { initial, form: { ...initial, ...change(initial) } }
  return { stored, edit, errors: Object.fromEntries(validateForm(edit, EDITING)) }
}

t.test('a changed row keeps its other options, and values stay masked or hidden', async t => {
  const flags = `-e 'OLD=(hidden)' --route a.test:80,request_header=X-Key:s3cret`
  const { stored, edit } = edited(flags, ({ env, routes }) => ({
    env: [...env, { name: 'NEW', value: 's3cret' }],
    routes: routes.map(row => ({ ...row, address: 'b.test' })),
  }))
  const { spec, command } = editService(stored, edit, EDITING)
  t.same(spec.task?.container?.env, ['OLD=(hidden)', 'NEW=s3cret'])
  t.same(spec.routes, [{ ...stored.routes[0], host: 'b.test' }])
  t.notMatch(shellLine([command], false), 's3cret')
  t.same(describeEdit(edit, false), [
    'Add variable NEW=••••••••',
    'Remove route a.test to port 80',
    'Add route b.test to port 80',
  ])
})

t.test('the plan says which tasks are replaced', async t => {
  const effect = (change: Partial<WorkloadForm>): string => {
    const { stored, edit } = edited('--route a.test:80', () => change)
    return serviceEffect(stored, editService(stored, edit, EDITING).spec)
  }
  t.match(effect({ replicas: '3' }), 'No tasks')
  t.match(effect({ routes: [{ address: 'b.test', port: '80' }] }), 'No tasks')
  t.match(effect({ routes: [{ address: 'a.test', port: '81' }] }), 'All tasks')
  t.match(effect({ constraints: [{ expression: 'node.role==worker' }] }), 'Only tasks on nodes')
  t.match(effect({ image: 'img:2' }), 'All tasks are replaced, 1 at a time')
})

t.test('each error belongs to its field', async t => {
  const { errors } = edited(`-e 'A=(hidden)' -e B=1`, ({ env }) => ({
    command: `echo 'a`,
    limitMemory: 'lots',
    env: [{ name: 'C', value: '(hidden)' }, ...env.slice(1), { name: 'B', value: '2' }],
    ports: [{ published: '70000', target: '', protocol: 'tcp' }],
    routes: [
      { address: 'a b', port: '' },
      { address: '', port: '' },
    ],
    mounts: [{ source: './data', target: 'data', isReadOnly: false }],
    constraints: [{ expression: 'zone' }],
  }))
  t.same(
    Object.keys(errors).join(' '),
    'command limitMemory env.0.value env.2.name ports.0.published ports.0.target routes.0.address mounts.0.source mounts.0.target constraints.0.expression',
  )
})

t.test('a merge keeps both the edit and the concurrent change', async t => {
  const { edit } = edited('-e A=1 -e B=1 -e C=1', ({ env }) => ({
    image: 'img:2',
    env: [...env.slice(1), { name: 'MINE', value: '1' }],
  }))
  const latest = serviceForm(service('--replicas 4 -e A=1 -e B=2 -e THEIRS=1'), EDITING.networks)
  const { image, replicas, env } = rebased(edit, latest)
  t.same(
    [image, replicas, ...env.map(({ name, value }) => `${name}=${value}`)],
    ['img:2', '4', 'B=2', 'THEIRS=1', 'MINE=1'],
  )
})

t.test('pasted .env text is read as Compose reads it', async t => {
  const rows = [
    { name: 'A', value: 'old' },
    { name: '', value: '' },
  ]
  t.same(withDotEnv(rows, `\uFEFF# note\r\nexport A="x y" # why\r\nB='p$w'\r\n`), [
    { name: 'A', value: 'x y' },
    { name: 'B', value: 'p$w' },
  ])
  t.throws(() => withDotEnv([], 'B=p$word'), /\$word.*single quotes/)
  t.throws(() => withDotEnv([], 'A=1\nnot a variable'), /line 2/)
})
