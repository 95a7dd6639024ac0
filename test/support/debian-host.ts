// A fresh Debian installation with systemd on a lab host, so that installing packages does not
// affect this machine. It runs the lab host's Docker Engine as docker.service.
import { join } from 'node:path'
import { shellQuote } from '../../runtime/text.ts'
import type { Host } from '../lab/lab.ts'
import type { RunResult } from '../lab/run.ts'
import { bootSystemd } from '../lab/systemd.ts'
import { until } from './cluster.ts'

const LIMIT_MS = 300_000
const ENV = 'env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/**
 * The engine has to be in the daemon's PID namespace, because the daemon uses the PIDs of
 * containers. Its files stay outside the installation, which therefore starts without iptables.
 * Under cgroup v1, systemd removes the containers' cgroups from each controller that no unit uses,
 * which breaks `docker exec`. `Delegate=yes` would cover only the controllers of cgroup v2.
 */
const ENGINE_UNIT = `[Service]
Type=notify
ExecStart=/usr/local/sbin/lab-engine
ExecReload=kill -s HUP $MAINPID
Delegate=cpu cpuacct cpuset io blkio memory devices pids
KillMode=process
`
const engineScript = (host: Host): string => `#!/bin/sh
exec nsenter --target "$(cat /run/lab-files.pid)" --mount -- ${host.engineCommand().map(shellQuote).join(' ')}
`

export class DebianHost {
  readonly host: Host
  readonly #dir: string
  /** The root directory of the installation, as seen from the lab host. */
  readonly files: string
  /** The prefix of a command line that runs inside the installation. */
  #enter = 'false'

  private constructor(host: Host) {
    this.host = host
    this.#dir = join(host.dir, 'debian')
    this.files = join(this.#dir, 'files')
  }

  /**
   * Boots the installation. It runs until the lab host is powered off.
   * @param root the directory returned by debianRoot()
   * @param packages directory of package files to make available in /root
   * @param withEngineData whether the daemon and the engine see each other's data directories
   */
  static async on(
    host: Host,
    root: string,
    packages: string,
    { withEngineData = false } = {},
  ): Promise<DebianHost> {
    const system = new DebianHost(host)
    const dir = system.#dir
    await host.stopEngine()
    await system.outside(`mkdir -p ${dir}
      mount -t tmpfs -o mode=755 tmpfs ${dir}
      mkdir ${dir}/upper ${dir}/work ${dir}/files
      mount -t overlay overlay -o lowerdir=${root},upperdir=${dir}/upper,workdir=${dir}/work ${dir}/files
      mkdir -p ${dir}/files/etc/docker ${dir}/files${packages}
      mount --bind /etc/docker ${dir}/files/etc/docker
      mount --bind -o ro ${packages} ${dir}/files${packages}
      ln -s ${packages}/skein* ${dir}/files/root
      echo ${shellQuote(ENGINE_UNIT)} > ${dir}/files/etc/systemd/system/docker.service`)
    const data = join(host.dir, 'data')
    if (withEngineData)
      await system.outside(`mkdir -p ${dir}/files${data}; mount --bind ${data} ${dir}/files${data}`)
    await system.write('/usr/local/sbin/lab-engine', engineScript(host))
    system.#enter = (await bootSystemd(host, system.files)).join(' ')
    if (withEngineData) await system.run(shareDataDirectory(system.files))
    await system.run('systemctl start docker || { journalctl -n 20; false; }')
    return system
  }

  /**
   * Runs a shell script as root inside the installation.
   * @returns the script's output
   * @throws an error with the output if the script fails
   */
  run(script: string): Promise<string> {
    const shell = `/bin/sh -ec 'cd; eval "$1"' sh ${shellQuote(script)}`
    return this.outside(`${this.#enter} ${ENV} ${shell} 2>&1`)
  }

  /** Runs a bash script as root inside the installation, and returns its result even if it fails. */
  exec(script: string): Promise<RunResult> {
    const argv = [...`${this.#enter} ${ENV}`.split(' '), 'bash', '-c', `cd; ${script}`]
    return this.host.exec(argv, { timeoutMs: LIMIT_MS })
  }

  /** Runs a shell script on the lab host, outside the Debian installation. */
  async outside(script: string): Promise<string> {
    const argv = ['bash', '-ec', script]
    const { code, stdout, stderr } = await this.host.exec(argv, { timeoutMs: LIMIT_MS })
    if (code !== 0)
      throw new Error(`exit ${code} on ${this.host.name}: ${script}\n${stdout}${stderr}`)
    return stdout.trim()
  }

  /** Writes an executable file. */
  async write(path: string, content: string): Promise<void> {
    const file = join(this.files, path)
    const argv = ['sh', '-c', `cat > ${file} && chmod 755 ${file}`]
    const { code, stderr } = await this.host.exec(argv, { input: content })
    if (code !== 0) throw new Error(stderr)
  }

  /** Installs Node.js and this machine's npm, because the versions in Debian are too old. */
  async addNode(): Promise<void> {
    const { files } = this
    await this.outside(`cp -L ${process.execPath} ${files}/usr/bin/node
      modules=$(npm root -g)
      mkdir -p ${files}/usr/lib/node_modules
      cp -a $modules/npm ${files}/usr/lib/node_modules/npm
      ln -s ../lib/node_modules/npm/bin/npm-cli.js ${files}/usr/bin/npm`)
  }

  /** Starts the SSH server, and lets root and the sudo user `admin` log in with a key. */
  async startSshd(publicKey: string): Promise<void> {
    await this.run(`useradd --password '*' admin
      echo 'admin ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/admin
      echo ${shellQuote(publicKey)} > /etc/ssh/authorized_keys
      printf 'AuthorizedKeysFile /etc/ssh/authorized_keys\\nUsePAM no\\n' > /etc/ssh/sshd_config.d/lab.conf
      mkdir /home/admin
      systemctl start ssh`)
  }

  /** Waits until the daemon responds. */
  async untilUp(): Promise<void> {
    await until(
      () => this.run('skein info'),
      60_000,
      async () => `the daemon is not responding: ${await this.run('journalctl -n 20 -u skein')}`,
    )
  }

  /** Lists the Skein files that are present on the system. */
  left(): Promise<string> {
    const places = '/etc /lib/systemd /usr/bin /usr/lib /usr/local /usr/share /var/lib /run/skein'
    return this.run(`find ${places} -name "*skein*" -not -path "*/dpkg/*" 2>/dev/null || true`)
  }
}

/**
 * Returns a script that lets the engine mount files from the installation's /var/lib/skein. It
 * rebuilds /var/lib in the engine's mount namespace, so that nothing is created on this machine.
 */
function shareDataDirectory(files: string): string {
  const script = `mkdir /run/lab-lib
    ln -s ${files}/var/lib/skein /run/lab-lib/skein
    cd /var/lib
    for dir in */; do
      [ "$dir" != skein/ ] || continue
      mkdir "/run/lab-lib/$dir"
      mount --rbind "$dir" "/run/lab-lib/$dir"
    done
    mount --rbind /run/lab-lib /var/lib`
  return `nsenter --target "$(cat /run/lab-files.pid)" --mount -- sh -ec ${shellQuote(script)}`
}
