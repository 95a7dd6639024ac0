// Runs the programs of an arm64 root directory with QEMU's user-mode emulator. The emulator is
// registered only in a new user namespace, which requires Linux 6.7. The programs have a private
// network without a route to this machine.
import { runOk } from './run.ts'
import { unpacked } from './unpacked.ts'

export const EMULATED_ADDRESS = '192.0.2.1'

const LIMIT_MS = 15 * 60_000
const NAMESPACES = ['--map-root-user', '--mount', '--net', '--pid', '--fork', '--kill-child']
/** Runs the script $2 in the root $0, with the qemu-user package that is unpacked in $1. */
const ENTER = `cd "$0"
  if [ "$(uname -m)" != aarch64 ]; then
    mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
    sed "s|:/usr/|:$1/usr/|" "$1/usr/share/qemu/binfmt.d/qemu-aarch64.conf" > /proc/sys/fs/binfmt_misc/register
  fi
  mkdir -p dev proc run sys
  mount -t proc proc proc
  mount -t sysfs -o ro sysfs sys
  mount -t tmpfs tmpfs run
  for device in null urandom; do touch dev/$device; mount --bind /dev/$device dev/$device; done
  ip link add eth0 type veth peer name eth1
  ip address add ${EMULATED_ADDRESS}/24 dev eth0
  for link in lo eth0 eth1; do ip link set $link up; done
  exec env -i HOME=/root PATH=/usr/local/sbin:/usr/sbin:/usr/bin chroot . sh -ec "$2"`

/** Returns the unpacked qemu-user package of Debian 13, whose programs are statically linked. */
export function emulatorFiles(log: (line: string) => void): Promise<string> {
  return unpacked('trixie', ['qemu-user'], log)
}

/**
 * Runs a shell script in `root`. Its background processes are killed when it exits.
 * @param emulator the directory returned by emulatorFiles()
 * @returns the script's standard output
 * @throws {LabError} with its output if it fails
 */
export function runEmulated(emulator: string, root: string, script: string): Promise<string> {
  const command = ['unshare', ...NAMESPACES, 'sh', '-ec', ENTER, root, emulator, script]
  return runOk(command, { timeoutMs: LIMIT_MS, title: script })
}
