// Goal: --with-registry-auth sends only the credentials that docker login stored in its config file
// or a credential helper.
// Method: use in-memory config files and a stub credential helper, then a real executable on the
// PATH.
import t from 'tap'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { withImageFlags } from '../../cli/commands/image.ts'
import type { CommandContext } from '../../cli/context.ts'
import { Failure } from '../../cli/failure.ts'
import { registryAuth, registryOf } from '../../cli/registry-auth.ts'
import { runProgram } from '../../cli/run-program.ts'
import { Flags } from '../../cli/spec/flags.ts'
import { StatusError } from '../../runtime/errors.ts'
import { withDefaults } from '../../services/spec/defaults.ts'

const HUB = 'https://index.docker.io/v1/'

interface RecordedCalls {
  readonly warnings: string[]
  readonly programs: (readonly string[])[]
}

function contextOf(
  config: object | string | undefined,
  helper: (program: string) => string = () => '',
): CommandContext & RecordedCalls {
  const warnings: string[] = []
  const programs: (readonly string[])[] = []
  return {
    warnings,
    programs,
    env: { HOME: '/home/me' },
    stderr: { write: (text: string) => warnings.push(text) },
    readFile: async (path: string) => {
      if (path !== '/home/me/.docker/config.json' || config === undefined)
        throw new Failure(`cannot read ${path}`)
      return Buffer.from(typeof config === 'string' ? config : JSON.stringify(config))
    },
    runProgram: async (name: string, args: readonly string[], input: string) => {
      programs.push([name, ...args, input])
      return helper(name)
    },
  } as unknown as CommandContext & RecordedCalls
}

const decoded = async (context: CommandContext, image: string): Promise<unknown> => {
  const text = await registryAuth(context, image)
  if (text.length % 4 !== 0) throw new Error('Docker Engine requires base64 padding')
  return text === '' ? '' : JSON.parse(Buffer.from(text, 'base64url').toString())
}
const basic = (text: string): string => Buffer.from(text).toString('base64')

t.test('determines the registry of an image', async t => {
  for (const [image, registry] of [
    ['nginx', HUB],
    ['team/app:1', HUB],
    ['docker.io/team/app', HUB],
    ['localhost/app', 'localhost'],
    ['r.example/app@sha256:00', 'r.example'],
    ['r:5000/a/b', 'r:5000'],
  ] as const)
    t.equal(registryOf(image), registry, image)
})

t.test('reads the credentials that docker login stored in its config file', async t => {
  const context = contextOf({
    auths: {
      [HUB]: { auth: basic('me:a:b') },
      'https://r.example': { auth: basic('you:pw\0\0') },
      'r:5000': { identitytoken: 'tok' },
      'plain.io': { username: 'u', password: 'p' },
      'bad.io': { auth: basic('nothing') },
    },
  })
  t.same(await decoded(context, 'nginx'), { username: 'me', password: 'a:b', serveraddress: HUB })
  t.same(await decoded(context, 'r.example/app'), {
    username: 'you',
    password: 'pw',
    serveraddress: 'r.example',
  })
  t.same(await decoded(context, 'r:5000/app'), { identitytoken: 'tok', serveraddress: 'r:5000' })
  t.match(await decoded(context, 'plain.io/app'), { username: 'u', password: 'p' })
  await t.rejects(registryAuth(context, 'bad.io/app'), /credentials for bad\.io are malformed/)
  t.same(context.warnings, [])
})

t.test('missing credentials cause a warning with the config file path, not an error', async t => {
  for (const config of [undefined, {}, { auths: { other: { auth: basic('a:b') } } }]) {
    const context = contextOf(config)
    t.equal(await registryAuth(context, 'r.example/app'), '')
    t.match(context.warnings, [
      /no credentials for r\.example in \/home\/me\/\.docker\/config\.json/,
    ])
  }
  await t.rejects(registryAuth(contextOf('{'), 'r.example/app'), /failed to parse .*config\.json/)
})

t.test(
  'a registry-specific credential helper takes precedence over the default helper',
  async t => {
    const config = { credsStore: 'pass', credHelpers: { 'r.example': 'ecr' } }
    const answer = (user: string) => JSON.stringify({ ServerURL: '', Username: user, Secret: 's3' })
    const context = contextOf(config, program =>
      answer(program === 'docker-credential-ecr' ? 'aws' : '<token>'),
    )
    t.match(await decoded(context, 'r.example/app'), { username: 'aws', password: 's3' })
    t.same(await decoded(context, 'nginx'), { identitytoken: 's3', serveraddress: HUB })
    t.same(context.programs, [
      ['docker-credential-ecr', 'get', 'r.example'],
      ['docker-credential-pass', 'get', HUB],
    ])
    const failing = (error: StatusError) =>
      contextOf(config, () => {
        throw error
      })
    await t.rejects(registryAuth(failing(new StatusError('NotFound', 'x')), 'a'), /not installed/)
    await t.rejects(
      registryAuth(failing(new StatusError('Internal', 'locked')), 'a'),
      /pass: locked/,
    )
    const none = failing(new StatusError('Internal', 'credentials not found in native keychain'))
    t.equal(await registryAuth(none, 'nginx'), '')
    await t.rejects(
      registryAuth(
        contextOf(config, () => 'oops'),
        'nginx',
      ),
      /returned invalid JSON/,
    )
  },
)

t.test('credentials are sent only with the flag, and the pull policy is preserved', async t => {
  const context = contextOf({ auths: { [HUB]: { auth: basic('me:pw') } } })
  const spec = withDefaults({ task: { container: { image: 'nginx', pull: { policy: 'always' } } } })
  t.equal(await withImageFlags(context, new Flags({}), spec), spec)
  const asked = await withImageFlags(context, new Flags({ withRegistryAuth: true }), spec)
  t.match(asked.task?.container?.pull, { policy: 'always', registryAuth: /^ey/ })
})

t.test('passes input to an external command and reports its exit code', async t => {
  const directory = t.testdir()
  const script = (name: string, text: string): string => {
    const file = join(directory, name)
    writeFileSync(file, `#!/bin/sh\n${text}\n`)
    chmodSync(file, 0o755)
    return file
  }
  t.equal(
    await runProgram(script('a', 'echo "$1 $(cat)"'), ['get'], 'r.example'),
    'get r.example\n',
  )
  await t.rejects(runProgram(script('b', 'echo "not found"; exit 1'), [], 'x'), {
    message: 'not found',
  })
  await t.rejects(runProgram(script('c', 'exit 7'), [], 'x'.repeat(1_000_000)), /exit code 7/)
  await t.rejects(runProgram(join(directory, 'none'), [], ''), { code: 'NotFound' })
})
