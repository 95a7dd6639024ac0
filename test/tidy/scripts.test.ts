// Goal: every shell script fails if it lacks a program, and the image has the programs of all
// scripts that a daemon runs.
// Method: find the scripts in the syntax trees of the sources, and compare their commands with what
// runtime/shell-script.ts checks and with the image's packages.
import { globSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { LEFT_OUT } from '../../deploy/package/debian-files.ts'
import { TOOLS } from '../../deploy/package/image.ts'
import { programCheck, programsOf, SCRIPT_PROGRAMS } from '../../runtime/shell-script.ts'
import { commandsOf, scriptsIn } from './script-sources.ts'

const root = resolve(import.meta.dirname, '../..')
const read = (file: string): string => readFileSync(join(root, file), 'utf8')
const sources = globSync('{agent,cli,daemon,deploy/package,manager,runtime}/**/*.ts', { cwd: root })
const scripts = [
  ...sources
    .filter(file => /shell-script\.ts|[sS]cript\(|asRoot\(/.test(read(file)))
    .flatMap(file => scriptsIn(join(root, file)).map(text => ({ file, text }))),
  ...globSync('deploy/package/debian/*', { cwd: root }).map(file => ({ file, text: read(file) })),
]

/** The files that start a shell without shellCommand(), and why they may. */
const OWN_SHELLS = {
  'defines the check': ['runtime/shell-script.ts'],
  'adds the check with withProgramCheck()': [
    'agent/volumes/rsync.ts',
    'cli/remote/shell.ts',
    'cli/stack/export/script.ts',
    'cli/upgrade/hosts.ts',
    'daemon/watchdog/shell.ts',
  ],
  'only looks for a program': ['daemon/doctor/wireguard.ts'],
  "runs in a user's container": [
    'agent/executor/docker/startup-probe.ts',
    'agent/volumes/engine-volumes.ts',
    'daemon/api/console/shell.ts',
  ],
  'only starts one program, and has its exit code': [
    'agent/tools/shell.ts',
    'daemon/doctor/network.ts',
    'daemon/git/mounts.ts',
    'daemon/process/helper.ts',
    'daemon/process/host-programs.ts',
    'deploy/package/image.ts',
  ],
}
/** Programs that a script tries, because whether a host has them is part of its result. */
const PROBED: Readonly<Record<string, string>> = {
  'agent/tools/priority.ts': 'busctl',
  'cli/commands/host/add.ts': 'skein',
  'cli/remote/install.ts': 'apt-get dnf',
  'cli/remote/probe.ts': 'docker dpkg-query getconf skein systemctl',
  'cli/remote/shell.ts': 'sudo',
  'cli/upgrade/changed-defaults/hosts.ts': 'iptables ss',
  'cli/upgrade/run.ts': 'systemctl',
  'deploy/package/debian/postinst': 'systemctl',
  'deploy/package/debian/postrm': 'systemctl',
  'deploy/package/debian/prerm': 'systemctl',
}

t.test('commands are found wherever a shell runs them', async t => {
  const script = `x=$(a1 -f) && LC_ALL=C a2 "$(a3)" | xargs -0 -r a4 word
own() { ! a5; }; if own; then find . -exec a6 {} + ; fi
trap 'a7 -f' EXIT; case $x in *) sh -c 'a8; echo "no; command"' ;; esac`
  const expected = ['a1', 'a2', 'a3', 'xargs', 'a4', 'a5', 'find', 'a6', 'a7', 'a8']
  t.strictSame(commandsOf(script), expected)
  t.ok(scripts.length > 60, `found ${scripts.length} scripts`)
})

t.test('no script bypasses the check', async t => {
  const startsShell = /'(?:\/bin\/)?(?:ba)?sh'[,\]]|['"`](?:#!\/bin\/|sh -c )|\bshell: true/
  const code = (file: string): string => read(file).replace(/^\s*(?:\/\/|\/?\*).*/gm, '')
  const found = sources.filter(file => startsShell.test(code(file)))
  t.strictSame(found.toSorted(), Object.values(OWN_SHELLS).flat().toSorted())
})

t.test('the check covers every command of every script', async t => {
  const unchecked = scripts.flatMap(({ file, text }) => {
    const known = [...programsOf(text).map(({ name }) => name), ...(PROBED[file]?.split(' ') ?? [])]
    return commandsOf(text).flatMap(name => (known.includes(name) ? [] : `${file}: ${name}`))
  })
  t.strictSame(unchecked, [], 'add these to runtime/shell-script.ts')
})

t.test('the installer, which is copied as it is, contains the check', async t => {
  const text = read('deploy/package/install.sh')
  // The installer looks for these itself, or runs them as commands that `set -e` covers.
  const later = ['apt-get', 'dnf', 'groupadd', 'ip', 'modprobe', 'systemctl', 'useradd']
  const names = commandsOf(text).filter(name => !later.includes(name))
  const programs = names.toSorted().flatMap(name => SCRIPT_PROGRAMS.get(name) ?? [])
  t.strictSame(
    programs.map(({ name }) => name),
    names.toSorted(),
  )
  t.equal(/^for needed in [^]*?^done\n/m.exec(text)?.[0], programCheck(programs))
})

t.test("the image has the programs of the daemon's scripts", async t => {
  const lacking = scripts
    .filter(({ file }) => /^(?:agent|daemon|manager|runtime)\//.test(file))
    .flatMap(({ text }) => programsOf(text))
    .filter(({ debian }) => !TOOLS.includes(debian) || LEFT_OUT.test(debian))
  t.strictSame(lacking, [])
})
