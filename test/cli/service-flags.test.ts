// Goal: every flag of service create and update sets its field, and each list flag adds, replaces
// and removes entries.
// Method: run a table of list flags and a table of single-value flags through the real commander
// options and spec validation.
import t from 'tap'
import { Command } from 'commander'
import { parseGpus } from '../../cli/flags/gpus.ts'
import { parseMount } from '../../cli/flags/mount.ts'
import { withSecurityFiles } from '../../cli/commands/security-files.ts'
import type { CommandContext } from '../../cli/context.ts'
import { createSpec } from '../../cli/spec/create.ts'
import { Flags } from '../../cli/spec/flags.ts'
import { addServiceOptions } from '../../cli/spec/service-options.ts'
import { referencesIn } from '../../cli/spec/references.ts'
import { updateSpec } from '../../cli/spec/update.ts'
import { make } from '../../proto/codec.ts'
import { MountType, type ServiceSpec, v1 } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { validateService } from '../../services/spec/validate.ts'
import { container, LISTS, SINGLES } from './service-flag-cases.ts'

const references = referencesIn({
  networks: ['front', 'back'].map(name =>
    make(v1.Network, { id: name, spec: { annotations: { name } } }),
  ),
  secrets: ['pw', 'key'].map(name =>
    make(v1.Secret, { id: name, spec: { annotations: { name } } }),
  ),
  configs: ['a', 'b'].map(name => make(v1.Config, { id: name, spec: { annotations: { name } } })),
})

function flagsOf(kind: 'create' | 'update', line: readonly string[]): Flags {
  const command = addServiceOptions(new Command(kind), kind).exitOverride()
  command.option('--args <args>').option('--image <image>')
  command.parse([...line], { from: 'user' })
  return new Flags(command.opts())
}

function create(...line: readonly string[]): ServiceSpec {
  const flags = flagsOf('create', line)
  return createSpec({
    name: 'web',
    image: 'img:1',
    args: [],
    flags,
    references,
    env: flags.added('env'),
  })
}

function update(spec: ServiceSpec, ...line: readonly string[]): ServiceSpec {
  const flags = flagsOf('update', line)
  const service = make(v1.Service, { id: 's1', spec })
  return updateSpec(service, flags, references, flags.added('env'))
}

t.test('list flags: create, add, add again, remove, remove a missing entry', async t => {
  const declared = addServiceOptions(new Command('update'), 'update').options
  const pairs = declared.flatMap(({ long }) => /^--(.+)-rm$/.exec(long ?? '')?.[1] ?? [])
  t.same(
    LISTS.map(({ flag }) => flag).toSorted(),
    pairs.toSorted(),
    'the table covers every -add/-rm flag pair',
  )
  for (const { flag, values, read, results, lenient } of LISTS) {
    const [first, second, gone] = values
    const created = create(`--${flag}`, first)
    t.same(read(created), results[0], `--${flag} ${first}`)
    const added = update(created, `--${flag}-add`, second)
    t.same(read(added), results[1], `--${flag}-add ${second}`)
    if (flag !== 'network' && flag !== 'placement-pref') {
      t.same(
        read(update(added, `--${flag}-add`, second)),
        results[1],
        'adding twice changes nothing',
      )
    }
    const removed = update(added, `--${flag}-rm`, gone)
    t.same(read(removed), results[2], `--${flag}-rm ${gone}`)
    t.ok(equal(read(added), results[1]), 'the original spec is not modified')
    if (lenient === true) t.same(read(update(removed, `--${flag}-rm`, gone)), results[2])
    else {
      const message = new RegExp(`^--${flag}-rm|^service is|the service has no|not published`)
      t.throws(
        () => update(removed, `--${flag}-rm`, gone),
        { message },
        `${flag} rejects removing a missing entry`,
      )
    }
    for (const spec of [created, added, removed]) t.doesNotThrow(() => validateService(spec), flag)
  }
})

t.test('single-value flags are set by create and reset by update', async t => {
  for (const [line, read, wanted, back, before] of SINGLES) {
    const spec = create(...line)
    t.same(read(spec), wanted, line.join(' '))
    t.doesNotThrow(() => validateService(spec), line.join(' '))
    const undone = update(spec, ...back)
    t.same(read(undone), before, back.join(' '))
    t.doesNotThrow(() => validateService(undone), back.join(' '))
  }
})

t.test('create and update have the same flags, all with a help text', async t => {
  const names = (kind: 'create' | 'update'): string[] =>
    addServiceOptions(new Command(kind), kind).options.map(({ long }) => long ?? '')
  const ofCreate = names('create')
  const ofUpdate = names('update')
  for (const name of ofCreate)
    t.ok(ofUpdate.includes(name) || ofUpdate.includes(`${name}-add`), `${name} on update`)
  for (const name of ofUpdate) {
    const base = name.replace(/-(?:add|rm)$/, '')
    // --cap-add has the same name on create and update.
    t.ok(ofCreate.includes(name) || ofCreate.includes(base), `${name} on create`)
  }
  for (const option of addServiceOptions(new Command('create'), 'create').options)
    t.ok(option.hidden || option.description.length > 3, `${option.long} has help`)
})

t.test('parses every form of --gpus', async t => {
  const gpu = { driver: '', count: 0, deviceIds: [], capabilities: ['gpu'], options: {} }
  for (const [text, wanted] of [
    ['all', { count: -1 }],
    ['2', { count: 2 }],
    ['count=3', { count: 3 }],
    ['driver=nvidia', { driver: 'nvidia', count: 1 }],
    ['"device=GPU-1,GPU-2"', { deviceIds: ['GPU-1', 'GPU-2'] }],
    ['count=1,"capabilities=utility,gpu"', { count: 1, capabilities: ['utility', 'gpu'] }],
    ['1,options=a=b', { count: 1, options: { a: 'b' } }],
  ] as const)
    t.same(parseGpus(text), { ...gpu, ...wanted }, text)
  for (const [text, about] of [
    ['0', /--gpus: "0" must be an integer of at least 1/],
    ['some', /--gpus: "some" must be an integer/],
    ['2,3', /count is specified more than once/],
    ['2,device=GPU-1', /count and device cannot be used together/],
    ['capabilities=gpu', /expected a number, all, or device=ID/],
    ['speed=9', /unexpected key "speed"/],
  ] as const)
    t.throws(() => parseGpus(text), about, text)
  const other = update(create('--gpus', '2', '--device', 'vendor.com/nic=a'), '--gpus', '1')
  t.match(container(other)?.deviceRequests, [
    { driver: 'cdi', deviceIds: ['vendor.com/nic=a'] },
    { count: 1 },
  ])
  t.equal(container(other)?.deviceRequests.length, 2)
  validateService(other)
  const gone = update(other, '--device-rm', 'vendor.com/nic=a', '--gpus', 'none')
  t.same(container(gone)?.deviceRequests, [])
  t.throws(
    () => update(gone, '--device-rm', 'vendor.com/nic=a'),
    /--device-rm: the service has no entry .*nic=a/,
  )
})

t.test('bind-recursive controls how submounts are included', async t => {
  const mount = (way: string) =>
    parseMount(`type=bind,src=/a,dst=/b,ro,bind-propagation=rprivate,bind-recursive=${way}`)
  const flags = {
    bindNonRecursive: false,
    bindReadOnlyNonRecursive: false,
    bindReadOnlyForceRecursive: false,
  }
  t.match(mount('enabled'), flags)
  t.match(mount('disabled'), { ...flags, bindNonRecursive: true })
  t.match(mount('writable'), { ...flags, bindReadOnlyNonRecursive: true })
  t.match(mount('readonly'), { ...flags, bindReadOnlyForceRecursive: true })
  t.throws(() => mount('deep'), /not one of enabled, disabled, writable, readonly/)
})

t.test('mounts a whole image or a subpath of it', async t => {
  t.match(parseMount('type=image,source=web:1,target=/w,image-subpath=srv'), {
    type: MountType.IMAGE,
    source: 'web:1',
    imageSubpath: 'srv',
  })
  t.throws(() => parseMount('type=image,target=/w'), /source \(the image name\) is required/)
  t.throws(() => parseMount('source=v,target=/w,image-subpath=x'), /cannot be used with/)
})

t.test('the CLI reads the seccomp profile and requires valid JSON', async t => {
  const files: Record<string, string> = { 'p.json': '{ "defaultAction": "x" }', bad: 'not json' }
  const readFile = async (name: string) => Buffer.from(files[name] ?? '')
  const context = { readFile } as unknown as CommandContext
  const given = flagsOf('create', [
    '--security-opt',
    'seccomp=p.json',
    '--security-opt',
    'seccomp=unconfined',
    '--security-opt',
    'no-new-privileges',
  ])
  t.same((await withSecurityFiles(context, given)).list('securityOpt'), [
    'seccomp={"defaultAction":"x"}',
    'seccomp=unconfined',
    'no-new-privileges',
  ])
  await t.rejects(
    withSecurityFiles(context, flagsOf('update', ['--security-opt-add', 'seccomp=bad'])),
    /--security-opt: bad is not a valid seccomp profile/,
  )
})
