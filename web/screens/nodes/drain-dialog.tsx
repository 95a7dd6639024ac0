// The drain dialog. Its preview is the leader's dry run, as in `skein node drain --dry-run`.
import { HardDriveUpload, LogOut } from 'lucide-preact'
import {
  type DrainStep,
  type Node,
  NodeAvailability,
  type PlanDrainResponse,
} from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { nodeReference } from '../../../services/model/node.ts'
import { nodeName } from '../../../services/model/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { nodeNameOf, nodes, taskTitle } from '../../live/store.ts'
import type { DisplayState } from '../../model/display-state.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { Loading } from '../../parts/loading.tsx'
import { Shape } from '../../parts/shape.tsx'
import { drainWarnings } from './drain-model.ts'
import { becomesVolumeNote } from '../../../services/model/bound-volume.ts'

export const drainCommand = (node: Node, flag: string): string =>
  `skein node drain ${flag && `${flag} `}${shellQuote(nodeReference(node, nodes.value))}`

/** Drains the node. If the node is already drained, it only moves the remaining data. */
export function DrainAction({ node, label }: { readonly node: Node; readonly label: string }) {
  const name = nodeName(node)
  const isDrained = node.spec?.availability === NodeAvailability.DRAIN
  const [isChecked, setChecked] = useDialogState(false)
  const moveData = isChecked || isDrained
  return (
    <Action
      label={label}
      icon={isDrained ? HardDriveUpload : LogOut}
      isPrimary={!isDrained}
      disabled={node.drain?.failed === false}
      title={isDrained ? `Move the data off ${name}` : `Drain ${name}`}
      command={drainCommand(node, moveData ? '--move-data' : '')}
      run={async () => {
        const { plan } = await control.drainNode({ id: node.id, moveData })
        return `${name}: ${moveData && plan?.volumes.length ? 'moving the data' : 'draining'}`
      }}
    >
      <Preview node={node} moveData={moveData} setMoveData={isDrained ? undefined : setChecked} />
    </Action>
  )
}

function Preview({
  node,
  moveData,
  setMoveData,
}: {
  readonly node: Node
  readonly moveData: boolean
  readonly setMoveData: ((moveData: boolean) => void) | undefined
}) {
  const { id } = node
  const { data, error } = useQuery(
    async () => ({ moveData, plan: await control.planDrain({ id, moveData }) }),
    [id, moveData],
  )
  const isOffered = setMoveData && (moveData || (data?.plan.volumes.length ?? 0) > 0)
  return (
    <>
      {isOffered && (
        <div>
          <label class="check drain-choice">
            <input type="checkbox" checked={moveData} onChange={() => setMoveData(!moveData)} />
            Move the data
          </label>
          <p class="soft">
            Copies this node’s volumes to other nodes, and then drains it. The drain continues if
            you close this page.
          </p>
        </div>
      )}
      {error !== '' ? (
        <p class="error">The preview is unavailable: {error}</p>
      ) : data?.moveData === moveData ? (
        <Plan node={node} plan={data.plan} moveData={moveData} />
      ) : (
        <Loading what="the preview" />
      )}
    </>
  )
}

function Plan({
  node,
  plan,
  moveData,
}: {
  readonly node: Node
  readonly plan: PlanDrainResponse
  readonly moveData: boolean
}) {
  const { steps, volumes } = plan
  return (
    <>
      {[...drainWarnings(plan, nodeName(node), moveData), ...plan.warnings].map(warning => (
        <p key={warning} class="notice wait">
          {warning}
        </p>
      ))}
      {!may('view') && <p class="soft">Only the stacks that you may view are listed.</p>}
      {steps.length === 0 && <p>This node has no tasks, and will not accept new ones.</p>}
      {steps.length + volumes.length > 0 && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll it
        <ul class="plan drain-plan" aria-label="Drain preview" tabIndex={0}>
          {volumes.map(({ volumeId, name, toNodeId, obstacle, directory, staysBecause }) => (
            <li key={volumeId}>
              <Shape look={toNodeId !== '' ? 'running' : obstacle ? 'failed' : 'waiting'} />
              <p>
                Volume <b>{name}</b>{' '}
                {toNodeId !== ''
                  ? `moves to ${nodeNameOf(toNodeId)}`
                  : obstacle
                    ? `cannot be moved: ${obstacle}`
                    : 'stays on this node'}
                {staysBecause && `: ${staysBecause}`}
                {directory && `: ${becomesVolumeNote(directory)}`}
              </p>
            </li>
          ))}
          {steps
            .toSorted((a, b) => Number(b.blocked) - Number(a.blocked))
            .map(step => (
              <li key={step.taskId}>
                <Shape look={lookOf(step)} />
                <p>
                  <b>{taskTitle({ name: step.name, nodeId: node.id })}</b> {step.text}
                </p>
              </li>
            ))}
        </ul>
      )}
    </>
  )
}

function lookOf({ action, blocked, toNodeId }: DrainStep): DisplayState {
  if (toNodeId !== '') return 'running'
  if (action === 'stay') return 'waiting'
  return blocked ? 'failed' : 'stopping'
}
