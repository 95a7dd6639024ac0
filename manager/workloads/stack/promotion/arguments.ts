// Build arguments end up in the image, so the other stack's may carry its URLs or keys with them.
import type { BuildArguments, DeclaredBuild, ServiceSpec } from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { versionOf } from '../../../../services/docker/images/version.ts'
import {
  differingArguments,
  recordedArguments,
} from '../../../../services/image/build-arguments.ts'
import { isRecordOf } from '../../../../services/image/build-records.ts'
import { promotionOf } from '../../../../services/image/promoted-images.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { shortName } from '../../../../services/spec/image.ts'
import { imageOf } from '../../../nodes/engines/image-id.ts'
import { servicesOf, stackOf } from '../../../revisions/stacks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ImageChoice } from '../model/promotion.ts'
import { type ImageUse, versionInUse } from './version.ts'

export interface ArgumentComparison {
  readonly obstacles: readonly string[]
  /** The services whose file has arguments that could not be compared. */
  readonly uncompared: readonly string[]
}

/** Returns the arguments of the image's build, if its stack has built it or was told about them. */
export function argumentsInUse(tx: ReadTx, use: ImageUse): BuildArguments | undefined {
  const { pin } = versionInUse(use)
  return builtArguments(tx, use) ?? promotionOf(use.service, pin)?.buildArguments
}

/**
 * A file without the `build:` section, such as the one that the console generates, is represented
 * by the stack's own build that the service runs.
 */
export function compareArguments(
  tx: ReadTx,
  request: {
    readonly stack: string
    readonly specs: readonly ServiceSpec[]
    readonly builds: readonly DeclaredBuild[]
  },
  choices: readonly ImageChoice[],
): ArgumentComparison {
  const { stack, specs, builds } = request
  const images = new Map(specs.map(spec => [specName(spec), shortName(imageOf(spec))]))
  const declared = new Map(builds.map(build => [images.get(build.service), build.buildArguments]))
  const running = (name: string): BuildArguments | undefined => {
    const service = servicesOf(tx, stack).find(({ spec }) => specName(spec) === name)
    const container = service?.spec?.task?.container
    return container && !promotionOf(service, versionOf(container))
      ? builtArguments(tx, { service, container })
      : undefined
  }
  const obstacles = new Map<string, string>()
  const uncompared: string[] = []
  for (const { service, requested, pin, stack: from, buildArguments } of choices) {
    const isOwnImage = images.get(service) === shortName(requested)
    const ofFile = declared.get(shortName(requested))
    const wanted = ofFile ?? (isOwnImage ? running(service) : undefined)
    if (!wanted) continue
    if (!buildArguments && isOwnImage && Object.keys(wanted.hashes).length > 0)
      uncompared.push(service)
    const names = buildArguments ? differingArguments(wanted, buildArguments) : []
    const reference = ofFile ? 'this file has' : 'its current image has'
    if (names.length > 0)
      obstacles.getOrInsert(
        `${requested} ${pin.id}`,
        `stack ${from} built the image of service ${service} with other build arguments than ${reference} (${namesText(names)})`,
      )
  }
  return { obstacles: [...obstacles.values()], uncompared }
}

function builtArguments(tx: ReadTx, use: ImageUse): BuildArguments | undefined {
  const { pin } = versionInUse(use)
  const [stack] = tx.byName('stack', stackOf(use.service) ?? '')
  const records = stack?.builds.filter(record => isRecordOf(record, pin)) ?? []
  // An argument that a Dockerfile ignores lets two builds produce the same image.
  const own = records.find(({ image }) => image === shortName(use.container.image))
  return recordedArguments(own ?? records[0])
}
