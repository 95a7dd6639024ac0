// The progress of a drain, and what it has left on the node.
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { type Node, NodeAvailability, TaskState } from '../../../proto/index.ts'
import { nodeName, specName } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { named, nodeNameOf, tasksByNode, taskTitle } from '../../live/store.ts'
import { titled } from '../../live/volume-titles.ts'
import { type DisplayState, isWanted } from '../../model/display-state.ts'
import { size } from '../../model/text.ts'
import { Action } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Section } from '../../parts/section.tsx'
import { Shape } from '../../parts/shape.tsx'
import { DrainAction, drainCommand } from './drain-dialog.tsx'
import { type DrainVolumeStatus, drainVolumes } from './drain-model.ts'

export function DrainProgress({ node }: { readonly node: Node }) {
  const { id, drain, spec } = node
  if (!drain && spec?.availability !== NodeAvailability.DRAIN) return null
  const volumes = drainVolumes(node, named('volume'))
  const actions = (
    <Allowed right="nodes">
      {spec?.availability === NodeAvailability.DRAIN && volumes.length > 0 && (
        <DrainAction node={node} label="Move the data…" />
      )}
      {drain && <CancelDrain node={node} />}
    </Allowed>
  )
  const tasks = (tasksByNode.value.get(id) ?? []).filter(({ state }) => state <= TaskState.RUNNING)
  const containers = tasks.filter(({ serviceId }) => serviceId === '')
  const stranded = (tasksByNode.value.get('') ?? [])
    .filter(task => task.awaitsDataFrom === id && isWanted(task))
    .filter(task => !tasks.some(old => old.serviceId === task.serviceId && old.slot === task.slot))
  const remaining = drain ? [] : [...tasks.filter(({ serviceId }) => serviceId !== ''), ...stranded]
  return (
    <Section title="Drain" actions={actions}>
      <p role="status" class={drain?.failed ? 'notice bad' : ''}>
        {headline(node, remaining.length > 0, volumes.length > 0)}
      </p>
      <ul class="plan drain-plan drain-progress">
        <Volumes node={node} volumes={volumes} />
        {remaining.map(task => (
          <li key={task.id}>
            <Shape look="waiting" />
            <p>
              <a href={`#/tasks/${task.id}`}>{taskTitle(task)}</a>{' '}
              {isWanted(task) ? progressText(task) : 'is stopping'}
            </p>
          </li>
        ))}
        {!drain && containers.length > 0 && (
          <li>
            <Shape look="waiting" />
            <p>Standalone containers stay on this node: {containers.map(taskTitle).join(', ')}</p>
          </li>
        )}
      </ul>
    </Section>
  )
}

function headline({ drain }: Node, hasTasks: boolean, hasVolumes: boolean): string {
  if (drain?.failed) return 'The drain stopped, because not all volumes could be moved.'
  if (drain) return 'Moving the data. This continues if you close the page.'
  if (hasTasks) return 'Moving the tasks to other nodes.'
  if (!may('view')) return 'No service tasks that you may view are left on this node.'
  return hasVolumes
    ? 'No service tasks are left, but their data is. Tasks that need these volumes stay down.'
    : 'No service tasks are left on this node.'
}

/** The task waits either itself, or for a replacement that has no node. */
function progressText(task: ConsoleTaskRow): string {
  const replacements = (tasksByNode.value.get('') ?? []).filter(
    each => each.serviceId === task.serviceId && each.slot === task.slot && isWanted(each),
  )
  const text = [task, ...replacements].find(each => each.waitsFor)?.waitsFor ?? task.note
  return text === '' ? 'is being replaced' : `cannot move yet: ${titled(text)}`
}

function Volumes({
  node,
  volumes,
}: {
  readonly node: Node
  readonly volumes: readonly DrainVolumeStatus[]
}) {
  // A move that could not start leaves no record, so a new plan provides the reason.
  const hasFailed = node.drain?.failed === true
  const { data: plan } = useQuery(
    async () => (hasFailed ? control.planDrain({ id: node.id, moveData: true }) : undefined),
    [hasFailed, node.id, node.drain?.startedAtMs],
  )
  return (
    <>
      {volumes.map(status => {
        const { id, spec } = status.volume
        const obstacle = plan?.volumes.find(({ volumeId }) => volumeId === id)?.obstacle ?? ''
        const [look, text] = describe(status, obstacle)
        return (
          <li key={id}>
            <Shape look={look} />
            <p>
              Volume <b>{titled(specName(spec))}</b> {titled(text)}
            </p>
          </li>
        )
      })}
    </>
  )
}

function describe(
  { volume: { move, lastMove }, state, toNodeId }: DrainVolumeStatus,
  obstacle: string,
): readonly [DisplayState, string] {
  const to = nodeNameOf(toNodeId)
  const copied = move?.totalBytes ? `: ${size(move.copiedBytes)} of ${size(move.totalBytes)}` : ''
  switch (state) {
    case 'copying':
      return move?.groupWait
        ? ['waiting', `has been copied to ${to}, and is ${move.groupWait}`]
        : ['starting', `is being copied to ${to}${copied}`]
    case 'settling':
      return ['starting', `is moving to ${to}: stopping its tasks and copying the last changes`]
    case 'moved':
      return ['done', `was moved to ${to}`]
    case 'failed':
      return ['failed', `could not be moved to ${to}: ${lastMove?.error}`]
    case 'staying':
      return obstacle ? ['failed', `cannot be moved: ${obstacle}`] : ['waiting', 'is still here']
  }
}

function CancelDrain({ node }: { readonly node: Node }) {
  const name = nodeName(node)
  return (
    <Action
      label="Cancel drain…"
      title={`Cancel the drain of ${name}`}
      command={drainCommand(node, '--cancel')}
      run={async () => {
        await control.drainNode({ id: node.id, cancel: true })
        return `${name}: drain cancelled`
      }}
    >
      <p>Volumes that have not finished moving stay on this node. The others are not moved back.</p>
    </Action>
  )
}
