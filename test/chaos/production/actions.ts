// What users do, through the public commands and APIs only. Each action records in the episode what
// the user asked for, because the promises have exceptions for that.
import { setTimeout as sleep } from 'node:timers/promises'
import {
  addDestination,
  backUp,
  removeSetAside,
  restoreAt,
  restoreDiscarding,
  restoreSnapshot,
  undoRestore,
  volumeOf,
} from './backup-actions.ts'
import { autoscale, evict } from './capacity-actions.ts'
import { cloneStack, restoreInto } from './copy-actions.ts'
import { forceHook, scaleUnshared } from './database-actions.ts'
import { changeDevice, changeMode, editAfterDrain } from './edit-actions.ts'
import { deployGroup } from './group-actions.ts'
import { deployDuringMigration } from './migration-actions.ts'
import { changeNetworks, renameNetworks } from './network-actions.ts'
import type { Episode } from './oracle/episode.ts'
import type { Oracle } from './oracle/oracle.ts'
import {
  type Action,
  type App,
  canScaleOut,
  hasData,
  NODES,
  PREFERRED_MEMBER,
  serviceOf,
} from './plan.ts'
import { greetingOf } from './project.ts'
import { promoteImages } from './promotion-actions.ts'
import { push, syncCommit } from './push-actions.ts'
import { releaseBug } from './release-actions.ts'
import {
  mistypeImage,
  mistypePort,
  moveRoute,
  removeLabel,
  scaleDatabase,
  splitPath,
} from './replacement-actions.ts'
import type { Site } from './site.ts'
import {
  backUpStack,
  deployWithCheckpoint,
  restoreStack,
  undoRelease,
} from './stack-data-actions.ts'
import { type Team, WAIT } from './team.ts'

export interface StepContext {
  readonly site: Site
  readonly team: Team
  readonly app: App
  readonly episode: Episode
  readonly oracle: Oracle
}

export type SharedContext = Omit<StepContext, 'team' | 'app'>

/** @returns whether Skein accepted and completed the action */
export function perform(action: Action, context: StepContext): Promise<boolean> {
  return HANDLERS[action.do](context, action as never)
}

const HANDLERS: {
  readonly [A in Action as A['do']]: (context: StepContext, action: A) => Promise<boolean>
} = {
  deploy: ({ team, episode }, { from }) => team.deploy(episode, team.live, from),

  edit: ({ team, episode, app }, { from, part }) =>
    team.deploy(episode, team.with(app, { [part]: team.nextVersion() }), from),

  async 'edit-in-console'({ team, episode, app }) {
    const { code, stdout } = await team.console(`/api/stack/${team.stack}`)
    if (code !== 0) return false
    // The generated file describes what is running, including changes made outside a deploy.
    const file = (JSON.parse(stdout) as { text: string }).text
    const environment = team.nextVersion()
    const text = file.replace(greetingOf(app), greetingOf({ ...app, environment }))
    return team.apply(episode, team.with(app, { environment }), () =>
      team.console('/api/stack', { name: team.stack, text, dryRun: false }),
    )
  },

  async 'run-locally'({ site, team, episode, app }) {
    await team.commit(team.live)
    const up = `docker compose up -d --build --scale ${app.name}=1 ${app.name}`
    const use = 'until grep -qs ready /tmp/ready; do sleep 1; done; echo 0 >> ${DATA:-/tmp}/records'
    const exec = `timeout 60 docker compose exec -T ${app.name} sh -c '${use}'`
    await site.attempt(site.laptop, `cd ${team.dir} && ${up} && ${exec}`)
    await site.run(site.laptop, `cd ${team.dir} && docker compose down`)
    const isDeployed = await team.deploy(episode, team.live, 'laptop')
    await site.run(site.laptop, `cd ${team.dir} && rm -rf ./*-data/*`)
    return (await team.deploy(episode, team.live, 'laptop')) && isDeployed
  },

  async 'run-command'({ team, app, oracle }) {
    const file = { web: 'records', postgres: 'PG_VERSION' }[app.program]
    const hasData = app.storage !== 'none' && app.storage !== 'image'
    const script = `echo $GREETING; ${hasData ? `wc -c < $DATA/${file}` : 'echo 1'}; exit 3`
    const force = app.hasHealthCheck ? '--force ' : ''
    // Without APP, the oracle does not take the container for a replica.
    const { code, stdout } = await team.skein(
      `run ${force}-e APP= ${serviceOf(app)} sh -c '${script}'`,
    )
    if (code !== 3) return false
    const [greeting, bytes] = stdout.split('\n')
    const evidence = `skein run printed: ${stdout}`
    if (greeting !== greetingOf(app)) oracle.report({ check: 'wrong-version', app, evidence })
    if (!(Number(bytes) > 0)) oracle.report({ check: 'command-without-data', app, evidence })
    return true
  },

  async 'export-stack'({ site, team, app, oracle }) {
    const dir = `/srv/export-${team.stack}`
    await site.run(site.laptop, `rm -rf ${dir}`)
    const { code, stdout } = await team.skein(`stack export --no-images ${team.stack} ${dir}`)
    if (code !== 0) return false
    const config = `cd ${dir} && SKEIN_HIDDEN_VALUE=x docker compose config -q`
    const checked = await site.attempt(site.laptop, config)
    const isLocated = new RegExp(` h\\d.* ${app.name}(-\\d+)?:/`).test(stdout)
    const evidence = `skein stack export printed: ${stdout}${checked.stderr}`
    if (checked.code !== 0 || (app.storage !== 'none' && !isLocated))
      oracle.report({ check: 'export-without-data', app, evidence })
    return true
  },

  async 'search-logs'(context) {
    const { site, team, app, oracle } = context
    await perform({ do: 'restart', app: app.id, via: 'cli' }, context)
    const started = oracle.containers.all.filter(
      ({ name, healthy }) => name.startsWith(`${serviceOf(app)}.`) && healthy.length > 0,
    )
    const { code, stdout } = await team.skein(`logs --grep 'starting on' --stack ${team.stack}`)
    for (const { name, hostname } of started.filter(each => !site.pruned.has(each.name))) {
      const evidence = `skein logs lacks the first line of ${name}`
      if (code === 0 && !stdout.includes(`starting on ${hostname}`))
        oracle.report({ check: 'logs-lost', app, evidence })
    }
    return code === 0
  },

  async 'ship-bad-version'(context, { flaw, unnoticedSeconds }) {
    const { team, episode, app, oracle } = context
    const good = team.revisions.at(-1)
    const part = flaw === 'bad-settings' ? 'settings' : 'code'
    if (app.replicas === 1 || !app.hasHealthCheck) {
      // A new image stays on its data, and only a routed task starts beside the old one.
      if (hasData(app) || (flaw === 'wrong-port' && !app.hasRoute)) episode.stopped.add(app.id)
      else episode.badReleases.push({ fromMs: Date.now(), toMs: Infinity })
    }
    await team.deploy(episode, team.with(app, { [part]: team.nextVersion(), flaw }), 'laptop')
    await sleep(unnoticedSeconds * 1_000)
    await oracle.checkStatus(episode)
    team.revisions = team.revisions.filter(({ apps }) => !apps.some(each => each.flaw))
    return rollBack(context, good)
  },

  'release-bug': releaseBug,

  push,

  'sync-commit': syncCommit,

  async 'roll-back'(context) {
    const { team, app } = context
    const part = app.config === 'none' ? 'environment' : 'settings'
    const target = team.revisions.at(-2) ?? team.revisions.at(-1)
    if (team.revisions.length < 2)
      await perform({ do: 'edit', app: app.id, from: 'laptop', part }, context)
    return rollBack(context, target)
  },

  'deploy-with-checkpoint': deployWithCheckpoint,
  'undo-release': undoRelease,

  async restart({ team, episode, app, oracle }, { via }) {
    episode.changed.add(app.id)
    const id = serviceOf(app)
    if (via === 'cli') return (await team.skein(`restart ${WAIT} ${id}`)).code === 0
    const old = oracle.containers.running(app.id)
    if ((await team.console('/api/call/Control/restartService', { id })).code !== 0) return false
    return oracle.containers.untilStopped(old)
  },

  async 'restart-stack'({ team, episode }) {
    for (const { id } of team.live) episode.changed.add(id)
    return (await team.skein(`restart ${WAIT} ${team.stack}`)).code === 0
  },

  async 'stop-and-start'({ site, team, episode, oracle, app }, { by }) {
    for (const { id } of team.live) {
      episode.changed.add(id)
      episode.stopped.add(id)
    }
    const old = team.live.flatMap(({ id }) => oracle.containers.running(id))
    const node = site.cluster.lab.host(oracle.containers.nodeOf(app.id))
    if ((await team.skein(`stack stop ${WAIT} ${team.stack}`)).code !== 0) return false
    const hasStopped = await oracle.containers.untilStopped(old)
    await site.run(site.manager, 'skein volume prune --all --force')
    await site.pruneEngine(node)
    if (by === 'deploy') return (await team.deploy(episode, team.live, 'laptop')) && hasStopped
    return (await team.skein(`stack start ${WAIT} ${team.stack}`)).code === 0 && hasStopped
  },

  async rename({ team, episode, app }, { prune }) {
    const name = `${app.name.replace(/\d+$/, '')}${team.nextVersion()}`
    const apps = team.with(app, { name, port: app.port && app.port + 1 })
    if (!prune) await team.deploy(episode, apps, 'laptop')
    return team.deploy(episode, apps, 'laptop', '--prune')
  },

  'rename-networks': renameNetworks,

  'change-networks': changeNetworks,

  'deploy-during-migration': deployDuringMigration,

  async scale({ team, episode, app }) {
    const scale = async (replicas: number): Promise<boolean> => {
      const { code } = await team.skein(`service scale ${WAIT} ${serviceOf(app)}=${replicas}`)
      if (code === 0) team.live = team.with(app, { replicas })
      return code === 0
    }
    if (canScaleOut(app) && app.replicas === 1) return scale(3)
    episode.changed.add(app.id)
    if (canScaleOut(app)) return scale(1)
    episode.removed.add(app.id)
    return (await scale(0)) && scale(1)
  },

  async 'mistype-constraint'({ site, team, oracle, app }) {
    const typo = '--constraint-add node.role==manger'
    const { code } = await team.skein(`service update ${WAIT} ${typo} ${serviceOf(app)}`)
    // A change to a node has its tasks checked now, instead of within a minute.
    const label = `--label-add change=${team.nextVersion()} ${oracle.containers.nodeOf(app.id)}`
    await site.run(site.manager, `skein node update ${label}`)
    const undo = `service update ${WAIT} --constraint-rm node.role==manger ${serviceOf(app)}`
    return (await team.skein(undo)).code === 0 && code !== 0
  },

  'mistype-image': mistypeImage,

  'mistype-port': mistypePort,

  'move-route': moveRoute,
  'split-path': splitPath,

  'scale-database': scaleDatabase,
  'change-mode': changeMode,

  'change-device': changeDevice,

  'scale-unshared': scaleUnshared,
  'force-hook': forceHook,

  'promote-images': promoteImages,
  'clone-stack': cloneStack,
  'restore-into': restoreInto,

  'remove-label': removeLabel,

  autoscale,

  evict,

  async 'remove-and-redeploy'({ team, episode }, { from }) {
    const apps = team.live
    if ((await team.skein(`stack rm ${team.stack}`)).code !== 0) return false
    team.live = []
    team.revisions = []
    return team.deploy(episode, apps, from)
  },

  async prune({ site, oracle, app }) {
    const node = site.cluster.lab.host(oracle.containers.nodeOf(app.id))
    await site.pruneEngine(node, '--all', '--volumes')
    return (await site.attempt(site.manager, 'skein volume prune --all --force')).code === 0
  },

  async renumber({ site, episode }) {
    const isMoved = (await site.run(site.manager, 'skein network ls --usage')).includes('198.18.')
    const command = `skein network update ingress --subnet 198.${isMoved ? 19 : 18}.0.0/16 --yes`
    for (const app of episode.before) if (app.hasRoute || app.port > 0) episode.changed.add(app.id)
    return (await site.attempt(site.manager, command)).code === 0
  },

  drain: context => drain(context, context.oracle.containers.nodeOf(context.app.id), '--move-data'),

  'drain-member'(context) {
    const { containers } = context.oracle
    const node = containers.nodeOf(PREFERRED_MEMBER)
    // A plain drain moves the member's data, but stops applications whose volumes are required.
    const hasOtherData = context.episode.before
      .filter(hasData)
      .some(({ id }) => containers.running(id).some(each => each.node === node))
    return drain(context, node, hasOtherData ? '--move-data' : '')
  },

  'edit-after-drain': context =>
    editAfterDrain(context, () => drain(context, context.site.manager.name, '--move-data')),

  'update-group': deployGroup,

  async move(context) {
    const { site, episode, oracle, app } = context
    const from = oracle.containers.nodeOf(app.id)
    const to = NODES.findLast(node => node !== from)
    episode.changed.add(app.id)
    episode.moved.add(app.id)
    const command = `skein volume move ${await volumeOf(context)} --to ${to}`
    return (await site.attempt(site.manager, command)).code === 0
  },

  'back-up': backUp,
  restore: restoreSnapshot,
  'restore-at': restoreAt,
  'restore-discarding': restoreDiscarding,
  'undo-restore': undoRestore,
  'remove-set-aside': removeSetAside,
  'back-up-stack': backUpStack,
  'restore-stack': restoreStack,
  'add-destination': addDestination,
}

async function rollBack(
  { team, episode }: StepContext,
  target: Team['revisions'][number] | undefined,
): Promise<boolean> {
  if (!target) return false
  // The revisions can have different builds of the same code.
  for (const app of team.live) if (app.image === 'built') episode.changed.add(app.id)
  return team.apply(episode, target.apps, () =>
    team.skein(`stack rollback --to ${target.number} ${WAIT} ${team.stack}`),
  )
}

async function drain(
  { site, episode }: StepContext,
  node: string,
  flags: string,
): Promise<boolean> {
  episode.drained = node
  const { code } = await site.attempt(site.manager, `skein node drain ${WAIT} ${node} ${flags}`)
  if (code !== 0) await site.attempt(site.manager, `skein node drain --cancel ${node}`)
  await site.run(site.manager, `skein node update --availability active ${node}`)
  return code === 0
}
