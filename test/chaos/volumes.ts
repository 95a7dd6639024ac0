// The volumes scenario: a PostgreSQL volume moves between hosts while pgbench writes to it and a
// client records every committed row.
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Lab } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { POSTGRES_BINDS, postgresCommand, postgresPath } from './postgres.ts'
import { phasesOf, phasesText } from './volume-phases.ts'

export interface VolumesOptions {
  readonly seconds: number
  readonly lab: string
  readonly log: (line: string) => void
}

/**
 * A client script that records each row and the current time in ms once the server has confirmed
 * the commit. Like a real client, it pauses between failed attempts, because a busy loop would take
 * CPU time away from the move.
 */
const CLIENT = `i=0; while [ ! -e "$1/stop" ]; do i=$((i+1))
  psql -qAtc "insert into rows values ($i)" 2>/dev/null && echo "$i $(date +%s%3N)" >> "$1/committed" || sleep 0.05; done`

const PGBENCH = `cd "$1"; while [ ! -e stop ]; do pgbench -n -c 2 -T 5 -l --log-prefix=bench >/dev/null 2>&1 || sleep 0.2; done`

export async function runVolumes({
  seconds,
  lab: name,
  log,
}: VolumesOptions): Promise<{ readonly text: string; readonly failures: readonly string[] }> {
  const PATH = await postgresPath(['rsync'], log)
  await (await Lab.attach(name).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 3, name, log })
  const dir = mkdtempSync(join(tmpdir(), 'skein-rows-'))
  try {
    const cluster = await Cluster.up(lab, { managers: 3, log })
    const via = cluster.firstHost()
    const mounts = POSTGRES_BINDS.flatMap(bind => {
      const [source = '', target = ''] = bind.split(':')
      return ['--mount', `type=bind,source=${source},target=${target},readonly`]
    })
    const data = ['--mount', 'type=volume,source=pg-data,target=/data']
    const options = ['--stop-signal', 'SIGINT', '--publish', '5432:5432', '--env', `PATH=${PATH}`]
    const command = ['skein/tools:1', 'sh', '-c', postgresCommand()]
    await cluster.run(
      via,
      'service',
      'create',
      '--name',
      'pg',
      ...options,
      ...mounts,
      ...data,
      ...command,
    )
    const env = { PATH, PGHOST: via.address, PGUSER: 'postgres', PGCONNECT_TIMEOUT: '2' }
    const ask = async (sql: string): Promise<string> => {
      const asked = await lab.client.exec(['psql', '-qAtc', sql], { env, timeoutMs: 30_000 })
      return asked.code === 0 ? asked.stdout.trim() : ''
    }
    await until(
      async () => (await ask('select 1')) === '1',
      60_000,
      () => 'PostgreSQL did not start',
    )
    await ask('create table rows (i int primary key)')
    await lab.client.exec(['pgbench', '-i', '-s', '5', '-q'], { env, timeoutMs: 120_000 })
    const clients = [CLIENT, PGBENCH].map(script =>
      lab.client.exec(['bash', '-c', script, 'bash', dir], {
        env,
        timeoutMs: (seconds + 300) * 1_000,
      }),
    )
    const moves = await moveAround(cluster, seconds, log)
    await until(
      async () => (await ask('select 1')) === '1',
      60_000,
      () => 'PostgreSQL did not recover',
    )
    writeFileSync(join(dir, 'stop'), '')
    await Promise.all(clients)
    const events = await cluster.rows(via, 'events', '--no-follow', '--since', '2h')
    log(phasesText(phasesOf(events, 'pg')))
    return await judged(dir, ask, moves)
  } finally {
    await lab.down()
    rmSync(dir, { recursive: true, force: true })
  }
}

/** Moves the volume to the next host repeatedly. @returns the number of moves */
async function moveAround(
  cluster: Cluster,
  seconds: number,
  log: (line: string) => void,
): Promise<number> {
  const via = cluster.firstHost()
  const { hosts } = cluster.lab
  const endMs = Date.now() + seconds * 1_000
  let moves = 0
  while (Date.now() < endMs && moves < 20) {
    const [task] = await cluster.running(via, 'pg')
    const at = hosts.findIndex(host => host.name === task?.node)
    const to = hosts[(at + 1) % hosts.length]?.name ?? ''
    log(await cluster.run(via, 'volume', 'move', 'pg-data', '--to', to))
    moves += 1
    await until(
      async () => (await cluster.running(via, 'pg')).some(({ node }) => node === to),
      60_000,
      () => `pg is not running on ${to}`,
    )
  }
  return moves
}

async function judged(
  dir: string,
  ask: (sql: string) => Promise<string>,
  moves: number,
): Promise<{ readonly text: string; readonly failures: readonly string[] }> {
  const committed = readFileSync(join(dir, 'committed'), 'utf8').trim().split('\n')
  const rows = new Set((await ask('select i from rows')).split('\n'))
  const lost = committed.filter(line => !rows.has(line.split(' ')[0] ?? ''))
  const times = committed.map(line => Number(line.split(' ')[1]))
  const pauses = times.map((time, i) => time - (times[i - 1] ?? time)).toSorted((a, b) => b - a)
  const longest = pauses.slice(0, moves)
  const medianMs = longest[Math.floor(moves / 2)] ?? 0
  const logged = readdirSync(dir)
    .filter(file => file.startsWith('bench'))
    .reduce((sum, file) => sum + readFileSync(join(dir, file), 'utf8').split('\n').length - 1, 0)
  const history = Number(await ask('select count(*) from pgbench_history'))
  const failures = [
    ...(lost.length > 0 ? [`${lost.length} committed rows were lost`] : []),
    ...(history < logged
      ? [`pgbench committed ${logged} transactions, but only ${history} are stored`]
      : []),
  ]
  const text = `${moves} moves; median pause ${medianMs} ms, maximum ${longest[0]} ms; ${committed.length} rows and ${history} transactions, ${lost.length} lost`
  return { text, failures }
}
