// Runs one case: deploys the good file, then the one with the mistake, and corrects nothing.
import { setTimeout as sleep } from 'node:timers/promises'
import { type AppRelease, type Mistake, type MistakeCase, releaseOf } from './cases.ts'
import type { PageVisit } from './client.ts'
import { type MistakeOutcome, outageOf } from './outcome.ts'
import type { DeployPlatform } from './platforms.ts'

const REQUESTS_PER_SECOND = 2
const WARM_UP = { seconds: 8, rounds: 2, attempts: 12 }
const FIRST_DEPLOY_SECONDS = 120
/** How long requests continue after the deploy. Skein waits 2 minutes for a task to listen. */
const OBSERVED_SECONDS: Readonly<Record<Mistake['effect'], number>> = {
  'not prepared': 60,
  exits: 60,
  'fails later': 100,
  'never ready': 150,
}

/** @throws if the good version does not work */
export async function attempt(
  platform: DeployPlatform,
  each: MistakeCase,
  repository: string,
): Promise<MistakeOutcome & { readonly evidence: string }> {
  const { stack, mistake } = each
  await establish(platform, releaseOf(each, 'good', repository))
  const bad = releaseOf(each, 'bad', repository)
  const seconds = OBSERVED_SECONDS[mistake.effect]
  const startMs = Date.now()
  const [visits, { code, stdout, stderr }] = await Promise.all([
    visitFor(platform, bad, seconds),
    platform.deploy(bad, seconds),
  ])
  const elapsed = (ms: number): number => (ms - startMs) / 1_000
  const alerts = platform
    .alerts()
    .filter(alert => alert.stack === stack && alert.state !== 'resolved' && alert.atMs > startMs)
  const changes = visits.filter(
    ({ body, error }, at) => body !== visits[at - 1]?.body || error !== visits[at - 1]?.error,
  )
  const evidence = [
    `${stdout}${stderr}${await platform.tasks(stack).catch(String)}`,
    changes.map(({ fromMs, body, error }) => `${elapsed(fromMs)} s: ${error || body}`).join('; '),
    ...alerts.map(({ atMs, message }) => `${elapsed(atMs)} s: alert: ${message}`),
  ].join('\n')
  await platform.remove(stack)
  const alertSeconds = alerts[0] && elapsed(alerts[0].atMs) - (mistake.hiddenSeconds ?? 0)
  return { ...outageOf(visits), exitCode: code, alertSeconds, evidence }
}

/** Deploys a release, and waits until it has served every request for a while. */
async function establish(platform: DeployPlatform, release: AppRelease): Promise<void> {
  const { code, stderr } = await platform.deploy(release, FIRST_DEPLOY_SECONDS)
  if (code !== 0) throw new Error(`the first deploy of ${release.stack} failed: ${stderr}`)
  for (let attempts = 1, rounds = 0; rounds < WARM_UP.rounds; attempts++) {
    const visits = await visitFor(platform, release, WARM_UP.seconds)
    const failure = visits.find(({ body }) => body !== 'good')
    if (failure && attempts >= WARM_UP.attempts)
      throw new Error(`the good version of ${release.stack} does not work: ${failure.error}`)
    rounds = failure ? 0 : rounds + 1
  }
}

/** Sends requests at a fixed rate, without waiting for earlier responses. */
async function visitFor(
  platform: DeployPlatform,
  release: AppRelease,
  seconds: number,
): Promise<readonly PageVisit[]> {
  const visits: Promise<PageVisit>[] = []
  const startMs = Date.now()
  while (visits.length < seconds * REQUESTS_PER_SECOND) {
    visits.push(platform.visit(release, visits.length))
    await sleep(Math.max(0, startMs + (visits.length * 1_000) / REQUESTS_PER_SECOND - Date.now()))
  }
  return Promise.all(visits)
}
