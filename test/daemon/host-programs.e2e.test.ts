// Goal: the proxy and the helpers of a daemon in a container need none of the container's files,
// and a reload switches to the next image's HAProxy.
// Method: new namespaces stand for the host, and a mount namespace in them for each container.
import { spawnSync } from 'node:child_process'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'

const ASK = `const socket = net.connect("/run/skein/proxy/passwords.sock")
socket.write(btoa(process.argv[1]) + "\\n"); socket.pipe(process.stdout)`
const HOST = `
mount -t tmpfs -o mode=755 run /run; mkdir -m 700 /run/image /run/data
container() {
  unshare -m sh -ec 'mount -t tmpfs image /run/image; exec "$@"' sh \\
    node --conditions=development ${import.meta.dirname}/host-programs-worker.ts $1
}
get() { curl -s --unix-socket /run/skein/proxy/web.sock http://web.test/; echo; }
container first
get
until [ -S /run/skein/proxy/passwords.sock ]; do sleep 0.1; done
node -e '${ASK}' "$(openssl passwd -5 secret):secret"
master=$(cat /run/skein/proxy.pid)
for pid in 1 $master $(cat /run/skein/port-relay); do readlink /proc/$pid/ns/mnt; done | uniq | wc -l
container second
kill -USR2 $master
until get | grep second; do sleep 0.1; done
grep -c 'haproxy (deleted)' /proc/$master/maps || true
`

await ensurePackages(['haproxy', 'conntrack', 'nftables', 'iputils-ping'])

t.test('the programs run on the host', async t => {
  const args = ['-mnp', '--mount-proc', '--kill-child', 'sh', '-ec', HOST]
  const options = { encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' } as const
  const { stdout, stderr } = spawnSync('unshare', args, options)
  t.same(stdout.trim().split('\n'), ['first', 'match', '1', 'second', '0'], stderr)
})
