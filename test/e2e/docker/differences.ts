// Compares the results of commands on Docker Swarm and on Skein, and lists the intended differences
// with their reasons.
import type { Test } from 'tap'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { type ComparedCommand, differences } from './side-by-side.ts'
import { CREATE, IMAGE, SWARM_LINES } from './swarm-lines.ts'
import { type Docker, normalised, shapeOf } from './swarm.ts'

/**
 * Commands that run on a single-node Swarm and on the cluster. No containers start, because the
 * services have no replicas.
 */
const COMMANDS: readonly ComparedCommand[] = [
  ['network create -d overlay --label a=b net'],
  ['network create -d overlay net'],
  ['network create -d overlay --subnet 10.77.0.0/16 --gateway 10.77.0.1 --attachable sub'],
  ['network create -d overlay --subnet nonsense bad'],
  ['network ls --filter label=a=b --format {{.Name}}-{{.Driver}}-{{.Scope}}'],
  ['network ls --filter name=net --filter scope=swarm --filter driver=overlay --format {{.Name}}'],
  ['network ls --filter nonsense=1'],
  ['network inspect --format {{.Name}} nope'],
  ['network inspect --format {{.Name}}-{{.Labels}}-{{.Internal}} net'],
  ['secret create --label a=b key -', 'a secret'],
  ['secret create key -', 'another'],
  ['secret create bad/name -', 'x'],
  ['secret create empty -', ''],
  ['secret ls --format {{.Name}}'],
  ['secret ls --filter name=ke --format {{.Name}}-{{.Labels}}'],
  ['secret ls --filter label=a=c -q'],
  ['secret inspect nope'],
  ['config create conf -', 'content'],
  ['config create conf -', 'content'],
  ['config ls --format {{.Name}}'],
  ['config inspect --format {{.Spec.Name}} conf'],
  ['config inspect nope'],
  [
    'service create -d --no-resolve-image --replicas 0 --name a --network net --secret key --config conf --label x=y --env A=1 --publish 8088:80 img:1 run me',
  ],
  ['service create -d --no-resolve-image --replicas 0 --name a img:1'],
  ['service create -d --no-resolve-image --name no_ img:1'],
  ['service create -d --no-resolve-image --name b BAD::'],
  ['service create -d --no-resolve-image --name b --network nope img:1'],
  ['service create -d --no-resolve-image --name b --secret nope img:1'],
  ['service create -d --no-resolve-image --name b --limit-cpu 0.0001 img:1'],
  ['service create -d --no-resolve-image --name b --limit-memory 1k img:1'],
  ['service create -d --no-resolve-image --name b --constraint nonsense img:1'],
  ['service create -d --no-resolve-image --name b --mode nonsense img:1'],
  ['service create -d --no-resolve-image --name b --endpoint-mode dnsrr --publish 81:80 img:1'],
  ['service create -d --no-resolve-image --name p --publish 8088:80 img:1'],
  [
    'service create -d --no-resolve-image --name j --mode replicated-job --replicas 2 --constraint node.labels.no==where img:1',
  ],
  [
    'service create -d --no-resolve-image --name g --mode global --constraint node.labels.no==where --restart-condition none img:1',
  ],
  ['service ls --format {{.Name}}-{{.Mode}}-{{.Replicas}}-{{.Image}}-{{.Ports}}'],
  ['service ls --filter name=a --format {{.Name}}'],
  ['service ls --filter mode=global --format {{.Name}}'],
  ['service ls --filter label=x=y --format {{.Name}}'],
  ['service ls --filter nonsense=1'],
  ['service ps a'],
  ['service ps nope'],
  ['service inspect --pretty a'],
  ['service inspect nope'],
  ['service inspect --format {{.Spec.Name}}-{{.Spec.Mode.Replicated.Replicas}} a'],
  ['service update -d --no-resolve-image --env-add B=2 --label-add l=m --limit-memory 64m a'],
  ['service inspect --format {{.Spec.Labels}}-{{.PreviousSpec.Name}} a'],
  ['service update -d --no-resolve-image --publish-rm 80 --secret-rm key --network-rm net a'],
  ['service rollback -d a'],
  ['service inspect --format {{.Spec.TaskTemplate.Resources.Limits.MemoryBytes}} a'],
  ['service update -d nope'],
  ['service scale -d a=0'],
  ['service scale -d g=2'],
  ['service scale -d a=-1'],
  ['service logs nope'],
  ['secret rm key'],
  ['config rm conf'],
  ['network rm net'],
  ['service rm a nope'],
  ['service rm g j'],
  ['service ls -q'],
  ['secret rm key'],
  ['secret rm key'],
  ['config rm conf'],
  ['network rm net sub'],
  ['network rm host'],
  ['network ls --filter scope=swarm --filter label=a=b -q'],
  ['node ls --format {{.Availability}}-{{.Status}} --filter role=worker'],
  ['node inspect nope'],
  ['node ps nope'],
  ['node rm nope'],
  ['node update --availability nonsense self'],
  ['node update --label-add k=v nope'],
  ['stack ls --format {{.Name}}'],
  ['stack ps nope'],
  ['stack services nope'],
  ['stack rm nope'],
  ['swarm unlock-key -q'],
  ['swarm update --cert-expiry 1s'],
  ['swarm update --task-history-limit 7'],
  [
    'info --format {{.Swarm.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit}}-{{.Swarm.LocalNodeState}}',
  ],
  ['swarm init'],
  ['swarm leave'],
  ['swarm unlock'],
  ['inspect nope'],
  ['inspect --type service nope'],
  ['service create -d --no-resolve-image --replicas 0 --name b --mount type=bind,target=/x img:1'],
  ['service create -d --no-resolve-image --name z --mode replicated-job --replicas 0 img:1'],
  ['network create -d overlay --subnet 10.78.0.0/16 one'],
  ['network create -d overlay --subnet 10.78.1.0/24 two'],
]

/** Command lines for which Skein intentionally differs from Docker, with the reason for each. */
const INTENDED_DIFFERENCES: Readonly<Record<string, string>> = {
  'network create -d overlay --ingress more':
    'replaces the default ingress network as long as no port is published',
  'service create -d --no-resolve-image --replicas 0 --name b --mount type=bind,target=/x img:1':
    'rejected when the service is created, not when its task is created',
  'service create -d --no-resolve-image --name z --mode replicated-job --replicas 0 img:1':
    'a job must have at least one task',
  'network create -d overlay --subnet 10.78.1.0/24 two':
    'overlapping subnets would make one of the networks unreachable',
  'service inspect --format {{json .Spec.TaskTemplate.Resources}} run':
    'empty limits and reservations are omitted',
  'network ls --filter name=duo_ --format {{.Name}}-{{.Driver}}-{{.Scope}}':
    'a partial name matches, as documented; Swarm requires the full name for swarm networks',
}

/**
 * Commands whose JSON output is compared key by key, each paired with the command that creates the
 * object to inspect.
 */
const SHAPES: readonly (readonly [make: string, show: string, input?: string])[] = [
  ['network create -d overlay --label a=b shape', 'network inspect shape'],
  ['secret create --label a=b shape -', 'secret inspect shape', 'x'],
  ['config create --label a=b shape -', 'config inspect shape', 'x'],
  [
    'service create -d --no-resolve-image --replicas 0 --name shape --network shape --secret shape --config shape --label x=y --env A=1 --mount type=volume,source=v,target=/v --health-cmd true --limit-cpu 0.5 --reserve-memory 64m --constraint node.role==manager --publish 8089:80 --hostname h --user 1 --workdir /w --dns 10.0.0.53 --host db:10.0.0.9 --update-delay 5s --restart-max-attempts 2 --log-driver json-file --stop-signal SIGINT --cap-add NET_ADMIN --ulimit nofile=9:9 --sysctl net.core.somaxconn=99 --container-label c=d img:1 run',
    'service inspect shape',
  ],
  ['service update -d --no-resolve-image --env-add B=2 shape', 'service inspect shape'],
  ['version', 'node inspect h1'],
  ['version', 'info --format {{json .}}'],
  ['version', 'version --format {{json .Server}}'],
  [`${CREATE} --name one ${IMAGE} sleep 100000`, 'inspect --type task TASK'],
]
/** Patterns for the JSON paths of maps whose keys are user-defined. */
const OPEN = [/Labels$/, /Sysctls$/, /Options$/, /\.Plugins$/, /TLSInfo$/]
/** Keys that appear in Swarm's responses but not in Skein's, with the reasons. */
const MISSING: Readonly<Record<string, string>> = {
  '[].IPAM.Config[].Gateway':
    'each node has its own gateway, so no address is reserved unless requested',
  BuildTime: 'Skein is not a compiled binary',
  KernelMemory: 'removed in newer engines',
  'Swarm.Cluster.DefaultAddrPool: null': 'Skein always reports an address pool',
  '[].Spec.Resources': 'empty settings are omitted',
  '[].Spec.ContainerSpec.DNSConfig': 'empty settings are omitted',
}

/**
 * Runs every command against both Swarm and Skein, and compares exit codes and output.
 * @param file path to the stack file (see STACK_FILE)
 */
export async function compare(t: Test, swarm: Docker, skein: Docker, file: string): Promise<void> {
  const lines = [...COMMANDS, ...SWARM_LINES]
  const [theirs, ours] = [swarm, skein].map(
    (docker): Docker =>
      (line, input) =>
        docker(line.replace('FILE', file), input),
  ) as [Docker, Docker]
  const different = await differences(lines, theirs, ours, {
    onPurpose: INTENDED_DIFFERENCES,
    shown,
  })
  t.same(different, [], `${lines.length} command lines`)
}

/**
 * Returns the output after sorting the lines that describe a stack's objects, because their order
 * varies.
 */
function shown(line: string, { stdout }: RunResult): string {
  const text = normalised(stdout)
  return line.startsWith('stack') ? text.split('\n').toSorted().join('\n') : text
}

/** Checks that every key in Swarm's JSON is also in Skein's JSON, with a value of the same type. */
export async function compareShapes(t: Test, swarm: Docker, skein: Docker): Promise<void> {
  for (const [make, show, input] of SHAPES) {
    for (const docker of [swarm, skein]) {
      const made = await docker(make, input)
      t.equal(made.code, 0, `${make}: ${made.stderr}`)
    }
    // Swarm allocates subnets and addresses after it has responded, and shows nulls until then.
    let missing: readonly string[] = []
    await until(
      async () => (missing = await missingKeys(swarm, skein, show)).length === 0,
      10_000,
      () => `${make} – ${show} lacks ${missing.join(', ')}`,
    )
  }
  const labels = await Promise.all([swarm, skein].map(swarmLabels))
  t.same(labels[1], labels[0], 'labels of a task’s container in inspect and events')
  for (const line of [
    'service rm shape one',
    'secret rm shape',
    'config rm shape',
    'network rm shape',
  ])
    for (const docker of [swarm, skein]) await docker(line)
}

async function missingKeys(swarm: Docker, skein: Docker, show: string): Promise<readonly string[]> {
  const keysOf = async (docker: Docker): Promise<readonly string[]> => {
    const task = show.includes('TASK') ? (await docker('service ps -q --no-trunc one')).stdout : ''
    const { stdout } = await docker(show.replace('TASK', task.trim()))
    return shapeOf(JSON.parse(stdout) as unknown, '', OPEN)
  }
  const [theirs, ours] = [await keysOf(swarm), await keysOf(skein)]
  const isIntended = (path: string): boolean => Object.keys(MISSING).some(it => path.startsWith(it))
  return theirs.filter(path => !ours.includes(path) && !isIntended(path))
}

/**
 * Returns the Swarm labels on the container of the service `one`, as shown by inspect and by the
 * container's start event.
 */
async function swarmLabels(docker: Docker): Promise<readonly string[]> {
  const task = (await docker('service ps -q --no-trunc one')).stdout.trim()
  const filter = `--filter label=com.docker.swarm.task.id=${task}`
  const id = (await docker(`ps -q ${filter}`)).stdout.trim()
  const events = `events --since 10m --until 0s --filter event=start ${filter} --format {{json .Actor.Attributes}}`
  const outputs = [
    (await docker(`inspect --format {{json .Config.Labels}} ${id}`)).stdout,
    // The client rounds `--until` down to a whole second, which can exclude the latest events.
    await until(
      async () => (await docker(events)).stdout || undefined,
      5_000,
      () => `no start event for task ${task}`,
    ),
  ]
  return outputs.flatMap(stdout =>
    Object.entries(JSON.parse(stdout) as Record<string, string>)
      .filter(([key]) => /^com\.docker\.swarm\.(?:node|service|task)/.test(key))
      .map(([key, value]) => normalised(`${key}=${value}`))
      .toSorted(),
  )
}
