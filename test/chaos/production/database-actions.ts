// The two keys with which a file overrides the protection of a database. Both actions use a stack
// of their own, whose volume has the directory by which Skein recognizes Redis.
import { stringify } from 'yaml'
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import type { Site } from './site.ts'
import { WAIT } from './team.ts'

const STACK = 'cache'
const SERVICE = `${STACK}_store`
const DIRECTORY = '/data/appendonlydir'
const TIMEOUT_MS = 60_000

/** Scales a database with `shared: false`. Each replica must see only its own files. */
export async function scaleUnshared({ site, team, oracle }: StepContext): Promise<boolean> {
  const volume = `data${team.nextVersion()}`
  const isScaled =
    (await deploy(site, volume, '{{.Task.Slot}}', { volumes: { [volume]: { shared: false } } })) &&
    (await site.attempt(site.manager, `skein service scale ${WAIT} ${SERVICE}=2`)).code === 0
  const seen = isScaled ? await filesSeenBy(site, '2') : undefined
  if (seen !== undefined && seen !== '2')
    oracle.report({ check: 'second-writer', evidence: `${SERVICE}.2 found the files ${seen}` })
  await remove(site, volume)
  return seen !== undefined
}

/** Runs a hook with `force: true`, which must be able to write to the running task's database. */
export async function forceHook({ site, team, oracle }: StepContext): Promise<boolean> {
  const volume = `data${team.nextVersion()}`
  // A hook that failed would only look like a rejected action, so its file is checked instead.
  const before = { command: ['sh', '-c', `touch ${DIRECTORY}/hook; true`], force: true }
  const isDeployed =
    (await deploy(site, volume, 'first', {})) && (await deploy(site, volume, 'second', { before }))
  const seen = isDeployed ? await filesSeenBy(site, 'second') : undefined
  if (seen !== undefined && seen !== 'first,hook,second') {
    const evidence = `after a hook with force: true, ${SERVICE} found the files ${seen}`
    oracle.report({ check: 'command-without-data', evidence })
  }
  await remove(site, volume)
  return seen !== undefined
}

/** @param writer the name of the file that each task adds to the database */
async function deploy(site: Site, volume: string, writer: string, keys: object): Promise<boolean> {
  const script = [
    `mkdir -p ${DIRECTORY}`,
    `touch ${DIRECTORY}/$$WRITER`,
    `echo "$$WRITER found $$(ls ${DIRECTORY} | tr '\\n' ,)"`,
    'exec sleep 1d',
  ]
  const store = {
    image: `${site.registry}/base:1`,
    stop_grace_period: '1s',
    command: ['sh', '-c', script.join('; ')],
    environment: { WRITER: writer },
    volumes: [`${volume}:/data`],
    'x-skein': keys,
  }
  const file = stringify({ services: { store }, volumes: { [volume]: {} } })
  const lines = [
    `mkdir -p /srv/${STACK} && cd /srv/${STACK}`,
    `cat > compose.yaml <<'EOF'\n${file}EOF`,
    `skein deploy ${WAIT}`,
  ]
  return (await site.attempt(site.manager, lines.join('\n'))).code === 0
}

/** Returns the names that the task logged, separated by commas. */
async function filesSeenBy(site: Site, writer: string): Promise<string | undefined> {
  let names: string | undefined
  const hasLogged = async (): Promise<boolean> => {
    const { stdout } = await site.attempt(site.manager, `skein service logs ${SERVICE}`)
    names = new RegExp(`\\b${writer} found (\\S+),`).exec(stdout)?.[1]
    return names !== undefined
  }
  await waitFor(hasLogged, TIMEOUT_MS, 2_000)
  return names
}

async function remove(site: Site, volume: string): Promise<void> {
  await site.attempt(site.manager, `skein stack rm ${STACK}`)
  await site.attempt(site.manager, `skein volume rm ${STACK}_${volume}`)
}
