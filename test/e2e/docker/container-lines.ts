// Docker commands for containers, images and volumes. They run concurrently against one engine
// directly and against the cluster. Exit codes and output are compared, but the error messages of
// failing commands are not. user-lines.ts covers everyday use.
import type { Test } from 'tap'
import type { RunResult } from '../../lab/run.ts'
import { type ComparedCommand, differences } from './side-by-side.ts'
import type { Docker } from './swarm.ts'

const IMAGE = 'skein/tools:1'
const SLEEP = 'sleep 100000'

/**
 * Groups of commands. The groups run in parallel, and the commands within a group run in order.
 * Each group removes what it creates. All object names contain `box`.
 */
const CHAPTERS: readonly (readonly ComparedCommand[])[] = [
  // Containers that are created but not started.
  [
    [`create --name box-a --label k=v --label x= -e A=1 -e B=two -w /tmp -u 1:1 ${IMAGE} ${SLEEP}`],
    [`create --name box-a ${IMAGE} true`],
    [`create --name a/b ${IMAGE} true`],
    [`create --name -a ${IMAGE} true`],
    ['create --name box-b --pull never nosuch:1 true'],
    [`create --name box-b -m 1k ${IMAGE} true`],
    [`create --name box-b --cpus 0.000001 --cpu-quota 1000 ${IMAGE} true`],
    [
      'ps -a --format {{.Names}}-{{.Image}}-{{.Status}}-{{.Labels}} --filter name=box-a --filter label=k',
    ],
    ['ps -a --filter label=k=w --filter name=box-a -q'],
    ['ps --filter name=box-a -q'],
    ['ps -a --filter status=created --filter name=box-a --format {{.Names}}'],
    ['ps -a --filter status=nonsense'],
    ['ps -a --filter nonsense=1'],
    ['ps -a --filter ancestor=skein/tools:1 --filter name=box-a --format {{.Names}}'],
    ['ps -n 1 --filter name=box-a --format {{.Names}}'],
    [
      'inspect --format {{.Name}}-{{len .Config.Env}}-{{.Config.WorkingDir}}-{{.Config.User}} box-a',
    ],
    ['inspect --format {{.State.Status}}-{{.State.ExitCode}}-{{.RestartCount}} box-a'],
    ['inspect --format {{.HostConfig.RestartPolicy.Name}}-{{.HostConfig.AutoRemove}} box-a'],
    ['inspect --format {{.Config.Labels.k}}-{{.Config.Image}}-{{.Path}}-{{.Args}} box-a'],
    ['container inspect nosuch'],
    ['inspect --type image nosuch'],
    ['exec box-a true'],
    ['exec nosuch true'],
    ['top box-a'],
    ['logs box-a'],
    ['logs nosuch'],
    ['pause box-a'],
    ['kill box-a'],
    ['stop -t 0 box-a'],
    ['start box-a'],
    ['start nosuch'],
    ['start box-a nosuch'],
    ['ps --format {{.Names}}-{{.Status}} --filter name=box-a --filter status=paused'],
    ['rm -f box-a'],
  ],
  // A running container.
  [
    [`run -d --name box-r --label k=v ${IMAGE} ${SLEEP}`],
    ['exec box-r echo hello'],
    ['exec -i box-r cat', 'typed'],
    ['exec box-r sh -c exit'],
    ['exec box-r nosuch-program'],
    ['exec -d box-r true'],
    ['exec box-r false'],
    ['top box-r -o args'],
    ['port box-r'],
    ['diff box-r'],
    ['pause box-r'],
    ['pause box-r'],
    ['ps --filter status=paused --filter name=box-r --format {{.Names}}'],
    ['exec box-r true'],
    ['unpause box-r'],
    ['unpause box-r'],
    ['rename box-r box-s'],
    ['rename nosuch box-d'],
    ['rename box-s bad/name'],
    ['inspect --format {{.Name}} box-s'],
    ['inspect --format {{.Name}} box-r'],
    ['update --restart on-failure:3 box-s'],
    ['inspect --format {{.HostConfig.RestartPolicy}} box-s'],
    ['update --restart nonsense box-s'],
    ['update --memory 1k box-s'],
    ['update nosuch --restart no'],
    ['update --restart no box-s'],
    ['cp box-s:/etc/nosuch /tmp/skein-nowhere'],
    ['cp nosuch:/etc/passwd /tmp/skein-nowhere'],
    ['kill -s NONSENSE box-s'],
    ['kill -s KILL box-s'],
    ['wait box-s'],
    ['wait nosuch'],
    ['inspect --format {{.State.Status}}-{{.State.ExitCode}}-{{.State.OOMKilled}} box-s'],
    ['ps -a --filter exited=137 --filter name=box-s --format {{.Names}}'],
    ['restart -t 0 box-s'],
    ['rm box-s'],
    ['rm -f box-s'],
    ['rm box-s'],
    ['rm -f nosuch'],
  ],
  // Short-lived containers.
  [
    [`run --rm --network nosuch-net --pull never ${IMAGE} true`],
    [`run --rm --network container:nosuch ${IMAGE} true`],
    [`run --rm ${IMAGE} echo out`],
    [`run --rm ${IMAGE} false`],
    [`run --rm ${IMAGE} nosuch-program`],
    [`run --rm -i ${IMAGE} cat`, 'in and out'],
    [`create --name box-p --label old=box ${IMAGE} true`],
    ['container prune -f --filter label=old=box'],
  ],
  // Volumes.
  [
    [`create --name box-b --volumes-from nosuch ${IMAGE} true`],
    [`run --rm -v box-vol:/v ${IMAGE} sh -c pwd>/v/f`],
    [`run --rm -v box-vol:/v:ro ${IMAGE} cat /v/f`],
    [`run --rm -v box-vol:/v:ro ${IMAGE} touch /v/g`],
    ['volume ls --filter name=box-vol --format {{.Name}}-{{.Driver}}'],
    ['volume inspect --format {{.Name}}-{{.Driver}}-{{.Scope}} box-vol'],
    ['volume inspect nosuch'],
    ['volume create --label l=m box-labelled'],
    ['volume ls --filter label=l=m --filter name=box -q'],
    ['volume create box-vol'],
    ['volume rm box-vol box-labelled'],
    ['volume rm nosuch'],
    ['volume rm -f nosuch'],
  ],
  // Images.
  [
    ['images --format {{.Repository}}:{{.Tag}} skein/redis'],
    ['images -q nosuch'],
    ['image inspect --format {{.Config.Cmd}} skein/tools:1'],
    ['inspect --format {{.Os}} skein/tools:1'],
    ['history --format {{.CreatedBy}} skein/tools:1'],
    ['tag skein/tools:1 skein/box:9'],
    ['tag nosuch:1 skein/box:9'],
    ['images --format {{.Repository}}:{{.Tag}} skein/box'],
    ['rmi skein/box:9'],
    ['rmi nosuch:1'],
  ],
]

/**
 * Runs the same commands directly against an engine and against the cluster that the engine belongs
 * to, and compares the results.
 */
export async function compare(t: Test, engine: Docker, cluster: Docker): Promise<void> {
  const [theirs, ours] = [renamed(engine, 'ebox'), renamed(cluster, 'sbox')]
  const different = await Promise.all(CHAPTERS.map(lines => differences(lines, theirs, ours)))
  t.same(different.flat(), [], `${CHAPTERS.flat().length} command lines`)
}

/**
 * The prune currently in progress on either of the two systems being compared. Both use the same
 * engine, which allows only one prune at a time.
 */
let pruned: Promise<unknown> = Promise.resolve()

/**
 * @param name replaces `box` in object names, so that the two systems being compared do not share
 * objects
 */
function renamed(docker: Docker, name: string): Docker {
  return async (line, input) => {
    const ask = (): Promise<RunResult> => docker(line.replaceAll('box', name), input)
    const answer = line.includes('prune') ? pruned.then(ask) : ask()
    if (line.includes('prune')) pruned = answer
    const said = await answer
    return { ...said, stdout: said.stdout.replaceAll(name, 'box') }
  }
}
