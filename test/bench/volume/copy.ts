// Compares two ways to copy a volume: between two agents, and by piping tar through an openssl TLS
// connection. Both run on this host with the same files and cipher. CPU time includes all sending
// and receiving processes.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fetchVolume, offerVolume } from '../../../agent/volumes/transfer.ts'
import { twoNodes } from '../../agent/volumes/two-nodes.ts'
import { ensurePackages } from '../../lab/install.ts'
import type { Benchmark, Row } from '../report.ts'
import { rateVsPeer } from '../targets.ts'

const MEGABYTES = 512
/** Creates a few large files, as in a database, and many small files, as in a website. */
const FILL = `head -c ${(MEGABYTES / 2) * 1_000_000} /dev/urandom | split -b 64M - large
mkdir small; head -c ${(MEGABYTES / 2) * 1_000_000} /dev/urandom | split -a 4 -b 64K - small/f`

const TAR = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=x -keyout key -out cert 2>/dev/null
mkfifo hold; sleep 1000 > hold & holder=$!
openssl s_server -accept 127.0.0.1:$PORT -naccept 1 -tls1_3 -quiet -cert cert -key key < hold | tar -xC "$TO" & server=$!
until (exec 3<>/dev/null; ss -ltn | grep -q ":$PORT "); do sleep 0.05; done
tar -cC "$FROM" . | openssl s_client -connect 127.0.0.1:$PORT -tls1_3 -quiet -nocommands -no_ign_eof 2>/dev/null
wait $server; kill $holder`

interface Cost {
  readonly seconds: number
  readonly cpuSeconds: number
}

export const copyBenchmark: Benchmark = async ({ rounds, log }) => {
  await ensurePackages(['rsync'], log)
  const costs: { readonly skein: Cost[]; readonly tar: Cost[] } = { skein: [], tar: [] }
  for (let round = 1; round <= rounds; round++) {
    const undo: (() => void)[] = []
    const [from, to] = await twoNodes({ teardown: act => undo.push(act) })
    try {
      const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
      execFileSync('bash', ['-ec', FILL], { cwd: path })
      const dirs = [0, 1].map(() => mkdtempSync(join(tmpdir(), 'skein-tar-')))
      undo.push(() => dirs.forEach(dir => rmSync(dir, { recursive: true })))
      costs.tar.push(await costOf(async () => copyByTar(path, dirs)))
      costs.skein.push(await costOf(() => copy(from, to)))
      log(`round ${round}: ${JSON.stringify({ skein: costs.skein.at(-1), tar: costs.tar.at(-1) })}`)
    } finally {
      for (const act of undo) act()
    }
  }
  const row = (what: string, unit: Row['unit'], of: (cost: Cost) => number): Row => ({
    what,
    unit,
    skein: costs.skein.map(of),
    peer: costs.tar.map(of),
  })
  return [
    {
      ...row('throughput of the first copy', 'MB/s', cost => MEGABYTES / cost.seconds),
      target: rateVsPeer(0.86),
    },
    row('processor time for a gigabyte', 's', cost => (cost.cpuSeconds * 1_000) / MEGABYTES),
  ]
}

type Side = Awaited<ReturnType<typeof twoNodes>>[number]

async function copy(from: Side, to: Side): Promise<void> {
  const opened = await offerVolume(from, 'db', { toNodeId: to.nodeId, last: false })
  const { offer } = opened
  const fetch = { fromNodeId: from.nodeId, offer, last: false }
  const order = { volume: 'db', moveId: 'm1', fetch }
  await fetchVolume(to, order, new AbortController().signal, () => undefined)
  await opened.close()
}

function copyByTar(from: string, [dir = '', to = '']: readonly string[]): void {
  const env = { ...process.env, FROM: from, TO: to, PORT: '47113' }
  const { status, stderr } = spawnSync('bash', ['-c', TAR], { cwd: dir, env, encoding: 'utf8' })
  // Sync the data to disk for a fair comparison, because the agents do so too.
  execFileSync('sync', ['-f', to])
  if (status !== 0) throw new Error(`tar: ${stderr}`)
}

async function costOf(act: () => Promise<void>): Promise<Cost> {
  const [atMs, cpu] = [performance.now(), cpuSeconds()]
  await act()
  return { seconds: (performance.now() - atMs) / 1_000, cpuSeconds: cpuSeconds() - cpu }
}

/** Returns the CPU time of this process and its exited descendants, with a resolution of 10 ms. */
function cpuSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? []
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100
}
