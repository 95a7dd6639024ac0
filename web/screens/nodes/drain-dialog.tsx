// The drain dialog. Its preview is the leader's dry run, as in `skein node drain --dry-run`.
import { HardDriveUpload, LogOut } from 'lucide-preact'
import { useState } from 'preact/hooks'
import {
  type DrainStep,
  type Node,
  NodeAvailability,
  type PlanDrainResponse,
} from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { nodeReference } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { type PlanState, usePlan } from '../../live/plan.ts'
import { nodeNameOf, nodes, taskTitle } from '../../live/store.ts'
import { titled } from '../../live/volume-titles.ts'
import type { DisplayState } from '../../model/display-state.ts'
import { ConfirmDialog, DialogButton } from '../../parts/action.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Shape } from '../../parts/shape.tsx'
import { drainWarnings } from './drain-model.ts'
import { becomesVolumeNote } from '../../../services/data/bound-volume.ts'

export const drainCommand = (node: Node, flag: string): string =>
  `skein node drain ${flag && `${flag} `}${shellQuote(nodeReference(node, nodes.value))}`

interface DrainProps {
  readonly node: Node
  readonly label: string
}

const isDrained = ({ spec }: Node): boolean => spec?.availability === NodeAvailability.DRAIN

/** Drains the node. If the node is already drained, it only moves the remaining data. */
export function DrainAction({ node, label }: DrainProps) {
  return (
    <DialogButton
      label={label}
      icon={isDrained(node) ? HardDriveUpload : LogOut}
      isPrimary={!isDrained(node)}
      disabled={node.drain?.failed === false}
      dialog={close => <DrainDialog node={node} label={label} close={close} />}
    />
  )
}

function DrainDialog({ node, label, close }: DrainProps & { readonly close: () => void }) {
  const { id } = node
  const name = nodeName(node)
  const [isChecked, setChecked] = useState(false)
  const moveData = isChecked || isDrained(node)
  const preview = usePlan(
    async () => ({ ...(await control.planDrain({ id, moveData })), moveData }),
    [id, moveData],
  )
  return (
    <ConfirmDialog
      label={label}
      title={isDrained(node) ? `Move the data off ${name}` : `Drain ${name}`}
      command={drainCommand(node, moveData ? '--move-data' : '')}
      isIncomplete={preview.error === '' && preview.plan?.moveData !== moveData}
      close={close}
      run={async () => {
        const { plan } = await preview.confirm(planToken =>
          control.drainNode({ id, moveData, planToken }),
        )
        return `${name}: ${moveData && plan?.volumes.length ? 'moving the data' : 'draining'}`
      }}
    >
      <Preview
        node={node}
        preview={preview}
        moveData={moveData}
        setMoveData={isDrained(node) ? undefined : setChecked}
      />
    </ConfirmDialog>
  )
}

function Preview({
  node,
  preview: { data, plan, error },
  moveData,
  setMoveData,
}: {
  readonly node: Node
  readonly preview: PlanState<PlanDrainResponse & { readonly moveData: boolean }>
  readonly moveData: boolean
  readonly setMoveData: ((moveData: boolean) => void) | undefined
}) {
  const isOffered = setMoveData && (moveData || (data?.volumes.length ?? 0) > 0)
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
      ) : plan?.moveData === moveData ? (
        <Plan node={node} plan={plan} moveData={moveData} />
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
          {titled(warning)}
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
                Volume <b>{titled(name)}</b>{' '}
                {toNodeId !== ''
                  ? `moves to ${nodeNameOf(toNodeId)}`
                  : obstacle
                    ? `cannot be moved: ${titled(obstacle)}`
                    : 'stays on this node'}
                {staysBecause && `: ${titled(staysBecause)}`}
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
                  <b>{taskTitle({ name: step.name, nodeId: node.id })}</b> {titled(step.text)}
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
