// Installs this release, and its dependencies, on a host.
import { shellCommand } from '../../runtime/shell-script.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { ProbedHost } from './probe.ts'
import { packagesFor, RECOMMENDED } from './requirements.ts'
import { asRoot, runRemoteScript, type Shell } from './shell.ts'
import type { InstallSource } from './sources.ts'

/**
 * Creates the upload directory. It is not in /tmp, which is often small or mounted with noexec. The
 * name is fixed so that the next upload removes what an interrupted one has left.
 */
const STAGE = `set -e
dir=/usr/local/lib/skein.incoming
rm -rf "$dir"
trap 'rm -rf "$dir"' EXIT
mkdir -p "$dir/lib/skein"`

/**
 * For each kind of source: the local command that writes $source to standard output, and the remote
 * script that installs it from standard input.
 */
const TRANSFERS: Readonly<Record<InstallSource['kind'], readonly [string, string]>> = {
  directory: [
    'tar -C "$source" -cf - .',
    `tar --no-same-owner -xf - -C "$dir/lib/skein"
cd "$dir/lib/skein/deploy"
cp package/install.sh package/skein.yml systemd/skein* "$dir"
"$dir/install.sh"`,
  ],
  tarball: [
    'xz -dcf <"$source"',
    `tar --no-same-owner --strip-components=1 -xf - -C "$dir"
"$dir/install.sh"`,
  ],
  // --force-confold preserves modified configuration files.
  deb: [
    'cat <"$source"',
    `cat > "$dir/skein.deb"
DEBIAN_FRONTEND=noninteractive dpkg --force-confold -i "$dir/skein.deb" </dev/null`,
  ],
}

/**
 * Sends `source` to a host and installs it, which also restarts the daemon.
 * @throws Failure if the installation fails
 */
export async function install(
  context: CommandContext,
  host: Shell,
  source: InstallSource,
): Promise<void> {
  const [read, installer] = TRANSFERS[source.kind]
  const remote = asRoot(host, `${STAGE}\n${installer}`)
  const [program, ...args] = shellCommand(
    `source=$1; shift; ${read} | "$@"`,
    source.path,
    ...remote,
  )
  await context.showProgram(program, args).catch((cause: unknown) => {
    throw new Failure(`failed to install Skein ${context.version} on ${host.name}`, {
      why: ['see the output above for details'],
      next: [`fix the problem on ${host.name}, then run the command again`],
      cause,
    })
  })
}

/** Waits for the lock, because a new machine is often still running unattended upgrades. */
const APT = 'DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=300'
/** One unreachable repository fails the update, although the installation may still succeed. */
const APT_INSTALL = `${APT} update; ${APT} install $names`

/**
 * Installs the missing libraries and tools. With apt, also installs the distribution's Docker
 * Engine if the host has no engine.
 * @throws Failure that lists the packages if the package manager fails
 */
export async function installDependencies(
  context: CommandContext,
  host: Shell,
  { missing, packageManager: manager, hasEngine }: ProbedHost,
): Promise<void> {
  if (manager === undefined) return
  const engine = manager === 'apt' && !hasEngine ? ['docker.io'] : []
  const names = [...packagesFor(missing, manager), ...engine].join(' ')
  if (names === '') return
  context.stdout.write(`Installing dependencies on ${host.name}: ${names}\n`)
  const script = manager === 'apt' ? APT_INSTALL : 'dnf -q -y install $names'
  const failure = `failed to install the dependencies on ${host.name}: ${names}`
  await runRemoteScript(context, host, script, failure, { variables: { names } })
}

/** Installs the recommended packages with apt. A node works without them, so this only warns. */
export async function installRecommended(
  context: CommandContext,
  host: Shell,
  { missingRecommended, packageManager }: ProbedHost,
): Promise<void> {
  const names = missingRecommended.flatMap(tool => RECOMMENDED[tool] ?? []).join(' ')
  if (packageManager !== 'apt' || names === '') return
  context.stdout.write(`Installing recommended packages on ${host.name}: ${names}\n`)
  const options = { variables: { names } }
  await runRemoteScript(context, host, APT_INSTALL, `failed to install ${names}`, options).catch(
    () =>
      context.stderr.write(
        `Warning: failed to install the recommended packages; on ${host.name}, run: apt install ${names}\n`,
      ),
  )
}
