// Goal: the shipped examples, Prometheus configuration, systemd units and package manifest are
// valid.
// Method: parse each file as its consumer would, and run the shell's syntax check on scripts.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { parse } from 'yaml'
import { dockerSocketPath, nodeSocketPath } from '../../daemon/api/docker/listen.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { parseCompose } from '../../services/compose/parse.ts'
import type { DeclaredObject } from '../../services/compose/stack.ts'
import { withDefaults } from '../../services/spec/defaults.ts'
import {
  validateConfig,
  validateNetwork,
  validateSecret,
  validateService,
} from '../../services/spec/validate.ts'

const root = resolve(import.meta.dirname, '../..')
const deploy = join(root, 'deploy')
const read = (...path: string[]): string => readFileSync(join(deploy, ...path), 'utf8')

/** Returns the specs of the objects that a stack creates, excluding external ones. */
function own<S>(declared: ReadonlyMap<string, DeclaredObject<S>>): S[] {
  return [...declared.values()].flatMap(item => (item.external ? [] : [item.spec]))
}

interface ScrapeConfig {
  readonly job_name: string
  readonly metrics_path?: string
  readonly http_sd_configs: readonly { readonly url: string }[]
}

const examples = readdirSync(join(deploy, 'examples'), { recursive: true, encoding: 'utf8' })

t.test('every example is a valid stack and produces no warnings', async t => {
  const files = examples.filter(file => /^[^/]+\.ya?ml$/.test(file))
  t.ok(files.length > 0)
  for (const file of files) {
    const path = join(deploy, 'examples', file)
    const stack = parseCompose(readFileSync(path, 'utf8'), {
      fileName: path,
      directory: dirname(path),
      env: {},
      // The user writes the credentials with `skein swarm metrics-token`.
      readFile: name => (name.includes('/credentials/') ? Buffer.from('x') : readFileSync(name)),
      ...(/^name:/m.test(readFileSync(path, 'utf8')) ? {} : { projectName: 'example' }),
    })
    t.same(stack.warnings, [], file)
    t.ok(stack.services.size > 0, file)
    for (const [name, spec] of stack.services)
      t.doesNotThrow(() => validateService(withDefaults(spec)), `${file}: ${name}`)
    for (const spec of own(stack.networks)) validateNetwork(make(v1.NetworkSpec, spec))
    for (const spec of own(stack.secrets)) validateSecret(make(v1.SecretSpec, spec))
    for (const spec of own(stack.configs)) validateConfig(make(v1.ConfigSpec, spec))
  }
})

t.test('each script is valid in the shell that its shebang specifies', async t => {
  const scripts = [
    ...examples.filter(file => file.endsWith('.sh')).map(file => join('examples', file)),
    'demo',
  ]
  t.ok(scripts.length > 1)
  for (const script of scripts) {
    const shell = /^#!.*\bbash\b/.test(read(script)) ? 'bash' : 'sh'
    const { status, stderr } = spawnSync(shell, ['-n', join(deploy, script)], { encoding: 'utf8' })
    t.equal(status, 0, `${script}: ${stderr}`)
  }
})

t.test(
  'the Prometheus configuration lists only managers and discovers the other targets',
  async t => {
    const config = parse(read('prometheus', 'prometheus.yml')) as {
      scrape_configs: readonly ScrapeConfig[]
    }
    t.ok(config.scrape_configs.length > 0)
    for (const job of config.scrape_configs) {
      const ways = Object.keys(job).filter(key => /_sd_configs$|^static_configs$/.test(key))
      t.same(ways, ['http_sd_configs'], job.job_name)
      for (const { url } of job.http_sd_configs) t.equal(new URL(url).pathname, '/sd/prometheus')
    }
    t.same(
      config.scrape_configs.map(job => job.metrics_path ?? '/metrics'),
      ['/metrics', '/metrics', '/metrics/cluster'],
    )
  },
)

t.test('the unit restarts the daemon without stopping containers', async t => {
  const unit = new Map<string, string>()
  let section = ''
  for (const line of read('systemd', 'skein.service').split('\n')) {
    const [, name] = /^\[(\w+)\]$/.exec(line) ?? []
    const [, key, value] = /^(\w+)=(.*)$/.exec(line) ?? []
    if (name !== undefined) section = name
    else if (key !== undefined) unit.set(`${section}.${key}`, value ?? '')
    else t.match(line, /^(#.*)?$/, 'a section, a key or a comment')
  }
  t.match(unit.get('Unit.After'), /\bdocker\.service\b/)
  t.match(unit.get('Unit.After'), /\bnetwork-online\.target\b/)
  t.match(Object.fromEntries(unit), {
    'Unit.StartLimitIntervalSec': '0',
    'Service.Type': 'exec',
    'Service.ExecStart': /\bskein daemon$/,
    'Service.Restart': 'always',
    'Service.StateDirectory': 'skein',
    'Service.RuntimeDirectory': 'skein',
    'Service.RuntimeDirectoryPreserve': 'yes',
    'Service.KillMode': 'process',
    'Install.WantedBy': 'multi-user.target',
  })
  t.ok(Number(unit.get('Service.LimitNOFILE')) >= 65_536)
})

t.test('the socket unit listens on the Docker API paths that the daemon uses', t => {
  const socket = read('systemd', 'skein.socket')
  const opened = [...socket.matchAll(/^ListenStream=(.*)$/gm)].map(([, path]) => path)
  t.same(opened, [dockerSocketPath('/run/skein'), nodeSocketPath('/run/skein')])
  t.match(socket, /^SocketMode=0660$/m)
  t.match(socket, /^StopWhenUnneeded=yes$/m, 'a request does not start a stopped daemon')
  t.match(read('systemd', 'skein.service'), /^Wants=.*\bskein\.socket\b/m)
  t.end()
})

t.test('the npm package contains the program and the deploy files', async t => {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    bin: Record<string, string>
    files: readonly string[]
    bundleDependencies: readonly string[]
  }
  t.same(manifest.bin, { skein: 'deploy/skein.mjs' })
  for (const part of ['dist', 'deploy']) t.ok(manifest.files.includes(part), part)
  t.ok(manifest.bundleDependencies.includes('raft-ts'), 'raft-ts is not published on npm')
  t.match(read('skein'), /^#!\/bin\/sh\n/)
  const readme = readFileSync(join(root, 'README.md'), 'utf8')
  const named = [...readme.matchAll(/\/usr\/lib\/skein\/([^\s"]+)/g)].map(([, path = '']) => path)
  t.ok(named.length > 0, 'the README refers to installed files by their installed paths')
  for (const path of named)
    t.ok(path.startsWith('deploy/') && existsSync(join(root, path)), `${path} is in the package`)
})

t.test('needrestart leaves the daemon alone, and keeps its other settings', async t => {
  // Like needrestart, this evaluates the file after its defaults and uses the rule that matches.
  const script = `use strict; my %nrconf = (override_rc => { qr(^docker) => 0 });
    eval do { local $/; <STDIN> }; die $@ if $@;
    for my $unit (@ARGV) {
      my ($rule) = grep { $unit =~ /$_/ } keys %{$nrconf{override_rc}};
      print defined $rule ? $nrconf{override_rc}{$rule} : 1 }`
  const units = ['skein.service', 'docker.service', 'skein-proxy.service']
  const input = read('needrestart', 'skein.conf')
  const { stdout, stderr } = spawnSync('perl', ['-e', script, ...units], {
    input,
    encoding: 'utf8',
  })
  t.equal(stdout, '001', stderr)
})
