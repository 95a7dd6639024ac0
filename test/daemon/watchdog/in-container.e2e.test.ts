// Goal: the watchdogs of a daemon in a container work on a host that lacks a library of Node.js,
// and nothing is paused if the pause watchdog cannot work.
// Method: new namespaces stand for the host, in which an empty file hides the library. Each
// container is a mount namespace that has it. An HTTP server stands in for the engine.
import { execFileSync, spawnSync } from 'node:child_process'
import t from 'tap'
import { ensurePackages } from '../../lab/install.ts'

const LIBRARY = /\/\S+\/libstdc\+\+\S+/.exec(
  execFileSync('ldd', [process.execPath]).toString(),
)?.[0]
const ENGINE = `http.createServer(({ method, url }, response) => {
  if (method === "POST") fs.appendFileSync("/run/requests", url.replace(/.*\\//, "") + "\\n")
  response.end("{}")
}).listen("/run/engine.sock")`
const HOST = `
mount -t tmpfs -o mode=755 run /run; mkdir /run/data; touch /run/requests /run/empty
node -e '${ENGINE}' >/dev/null 2>&1 &
until [ -S /run/engine.sock ]; do sleep 0.1; done
mount --bind /run/empty ${LIBRARY}
container() {
  unshare -m sh -ec 'umount ${LIBRARY}; exec "$@"' sh \\
    node --conditions=development ${import.meta.dirname}/in-container-worker.ts $1
}
`

await ensurePackages(['haproxy', 'conntrack', 'nftables', 'iputils-ping'])

/** Returns the lines that the script prints, apart from the daemon's log. */
function onHost(script: string): readonly string[] {
  const args = ['-mnp', '--mount-proc', '--kill-child', 'sh', '-ec', HOST + script]
  const options = { encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' } as const
  const { stdout, stderr, status } = spawnSync('unshare', args, options)
  if (status !== 0) throw new Error(`exit ${status}: ${stdout}${stderr}`)
  return stdout.split('\n').filter(line => /^[^{]/.test(line))
}

t.test('the watchdogs reach the engine after the daemon has died', async t => {
  const script = `container pause; until grep unpause /run/requests; do sleep 0.1; done
    container fence; until grep -m 1 stop /run/requests; do sleep 0.1; done`
  t.strictSame(onHost(script), ['paused', 'unpause', 'stop?t=5'])
})

t.test('nothing is paused if the host cannot run Node.js', async t => {
  t.match(onHost('container bare; ls /run/data/paused'), {
    length: 1,
    0: /^no container was paused, .* cannot start: .*libstdc\+\+/,
  })
})
