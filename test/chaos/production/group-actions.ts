// What an administrator does with the group: three services with one image, and a volume each.
import { stringify } from 'yaml'
import { waitFor } from '../../lab/wait.ts'
import type { SharedContext } from './actions.ts'
import { GROUP, MEMBERS, PREFERRED_MEMBER } from './plan.ts'
import { WAIT } from './team.ts'

/** Long enough for an election, and for the new leader to find that the node is down. */
const DOWN_TIMEOUT_MS = 60_000

/** Deploys a new version of all members at once. */
export async function deployGroup({ site, episode, oracle }: SharedContext): Promise<boolean> {
  const greeting = `${GROUP}-hello-${Date.now()}`
  const serviceOf = (name: string): object => ({
    image: `${site.registry}/base:1`,
    command: ['member'],
    restart: 'unless-stopped',
    environment: { APP: name, GREETING: greeting },
    volumes: [`${name}:/data`],
    healthcheck: { test: 'test -e /tmp/ready', interval: '3s', retries: 8 },
    ...(name === PREFERRED_MEMBER && {
      'x-skein': { volumes: { [name]: { locality: 'preferred' } } },
    }),
  })
  const compose = stringify({
    services: Object.fromEntries(MEMBERS.map(name => [name, serviceOf(name)])),
    volumes: Object.fromEntries(MEMBERS.map(name => [name, {}])),
  })
  for (const name of MEMBERS) episode.changed.add(name)
  oracle.group.greeting = greeting
  const script = [
    `mkdir -p /srv/${GROUP} && cd /srv/${GROUP}`,
    `cat > compose.yaml <<'EOF'\n${compose}EOF`,
    `skein deploy ${WAIT}`,
  ]
  return (await site.attempt(site.manager, script.join('\n'))).code === 0
}

/** Gives up the data of the members that wait for a node without power. */
export async function replaceMembers(context: SharedContext, node: string): Promise<void> {
  const { site, episode, oracle } = context
  for (const name of MEMBERS) {
    if (name === PREFERRED_MEMBER || oracle.containers.nodeOf(name) !== node) continue
    episode.removed.add(name)
    const command = `skein service replace --yes ${GROUP}_${name}`
    const isAccepted = async (): Promise<boolean> =>
      (await site.attempt(site.manager, command)).code === 0
    const runs = (): boolean => oracle.containers.running(name).length > 0
    const isReplaced =
      (await waitFor(isAccepted, DOWN_TIMEOUT_MS, 5_000)) &&
      (await waitFor(runs, DOWN_TIMEOUT_MS, 200))
    if (!isReplaced)
      oracle.report({ check: 'not-recovered', evidence: `${command} did not start the member` })
  }
}
