// Compares the time from the start of `git push` until the rollout has succeeded with that of the
// same deploy from a remote client.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { unary } from '../../proto/call.ts'
import { GitState } from '../../proto/index.ts'
import { Gitea } from '../lab/gitea.ts'
import type { Changes } from '../lab/gitea-repository.ts'
import { FROM_BUSYBOX } from '../lab/images.ts'
import type { Lab } from '../lab/lab.ts'
import { waitFor } from '../lab/wait.ts'
import { webhookIn } from '../support/webhook.ts'
import type { Benchmark, Row } from './report.ts'
import { skein } from './skein.ts'
import { COMMAND, IMAGE, onLab } from './system.ts'
import { costVsPeer } from './targets.ts'

const ALLOWED_S = 3
const LIMIT_MS = 180_000
const POLL_MS = 50
const DEPLOY = 'deploy --name manual --atomic --prune --resolve-image never'.split(' ')
const CHANGES = ['setting', 'build'] as const

export const gitBenchmark: Benchmark = ({ rounds, log }) =>
  onLab(lab => measure(lab, rounds, log), log)

function filesOf(change: (typeof CHANGES)[number], version: number): Changes {
  const web = {
    ...(change === 'build' ? { build: '.' } : { image: IMAGE, environment: { VERSION: version } }),
    command: COMMAND,
    stop_signal: 'SIGKILL',
    deploy: { update_config: { monitor: '200ms' } },
  }
  return {
    'compose.yml': JSON.stringify({ services: { web } }),
    Dockerfile: `${FROM_BUSYBOX}\nCOPY version /\n`,
    version: String(version),
  }
}

async function measure(lab: Lab, rounds: number, log: (line: string) => void): Promise<Row[]> {
  const system = skein()
  await system.up(lab)
  const [cluster, follower] = [system.cluster(), lab.host('h2')]
  const run = (command: string): Promise<string> => cluster.run(follower, ...command.split(' '))
  const gitea = await Gitea.start(lab.client)
  const repository = await gitea.createRepository('shop')
  await repository.push('First version', filesOf('setting', 0))
  const tokenFile = join(lab.client.dir, 'token')
  writeFileSync(tokenFile, await gitea.createToken())
  await run('role create --permission view --permission deploy --stack linked --stack manual ci')
  const access = `--role ci --token-file ${tokenFile} --ca-file ${gitea.caFile}`
  const linked = await run(`git link linked ${repository.url} ${access} --status gitea --every 1h`)
  await repository.addWebhook(...webhookIn(linked, follower.address))
  const SKEIN_TOKEN = await run('token create --role ci ci')
  const env = { SKEIN_TOKEN, SKEIN_HOST: `https://${follower.address}`, NODE_OPTIONS: '' }
  const control = system.control(follower)

  const deploy = async (): Promise<void> => {
    const options = { cwd: repository.dir, env, timeoutMs: LIMIT_MS }
    const { code, stderr } = await lab.client.exec(cluster.command(...DEPLOY), options)
    if (code !== 0) throw new Error(`the manual deploy failed: ${stderr}`)
  }
  const push = async (commit: string): Promise<void> => {
    const startMs = Date.now()
    await repository.git('push', '--quiet')
    const pushedMs = Date.now()
    const hasSucceeded = async (): Promise<boolean> => {
      const { links } = await unary(control, control.listGitLinks, {})
      const { attempt } = links[0]?.link ?? {}
      if (attempt?.commit !== commit || attempt.endedAtMs === 0) return false
      if (attempt.state !== GitState.GIT_SUCCEEDED) throw new Error(attempt.message)
      const [noticedMs, deployMs] = [
        attempt.startedAtMs - pushedMs,
        attempt.endedAtMs - attempt.startedAtMs,
      ]
      log(
        `  git push ${pushedMs - startMs} ms, webhook and fetch ${noticedMs} ms, deploy ${deployMs} ms`,
      )
      return true
    }
    if (!(await waitFor(hasSucceeded, LIMIT_MS, POLL_MS))) throw new Error(await run('git ls'))
  }

  const rows: Row[] = []
  let version = 0
  for (const change of CHANGES) {
    const [own, peer]: [number[], number[]] = [[], []]
    // Round 0 fills the caches. The two sides get different versions, so neither reuses a build.
    for (let round = 0; round <= rounds; round++) {
      await repository.commit('Deployed by hand', filesOf(change, ++version))
      const manual = await secondsOf(deploy)
      const commit = await repository.commit('Pushed', filesOf(change, ++version))
      const pushed = await secondsOf(() => push(commit))
      log(`${change}, round ${round}: ${pushed.toFixed(1)} s, by hand ${manual.toFixed(1)} s`)
      if (round === 0) continue
      own.push(pushed)
      peer.push(manual)
    }
    const allowed = { peer: peer.map(seconds => seconds + ALLOWED_S), target: costVsPeer(1, 1) }
    rows.push(
      { what: `push with a new ${change}`, unit: 's', skein: own, peer },
      { what: `  against the deploy plus ${ALLOWED_S} s`, unit: 's', skein: own, ...allowed },
    )
  }
  return rows
}

async function secondsOf(work: () => Promise<void>): Promise<number> {
  const startMs = performance.now()
  await work()
  return (performance.now() - startMs) / 1_000
}
