import { PlacementStrategy } from '../../../proto/index.ts'
import { STRATEGIES } from '../../docker/swarm/enum-names.ts'
import type { ComposeExtension } from './extension.ts'

/** Whether the scheduler prefers empty or full nodes. */
export const placementStrategy: ComposeExtension = {
  read(value, spec) {
    const placement = { ...spec.task?.placement, strategy: value.word(STRATEGIES) }
    return { ...spec, task: { ...spec.task, placement } }
  },
  write: ({ task }) =>
    task?.placement?.strategy === PlacementStrategy.BINPACK ? 'binpack' : undefined,
}
