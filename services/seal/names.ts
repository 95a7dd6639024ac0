// Every name in a sealed copy starts with the copy's own name.
import { shortened, withoutTrailingSeparators } from '../compose/stack.ts'
import { OBJECT_NAME_MAX, PAYLOAD_NAME_MAX } from '../kinds/names.ts'
import { fileConfigPrefix } from '../project/carried-files.ts'

export interface CopyNames {
  readonly copy: string
  readonly source: string
}

/**
 * Returns the copy's name for an object. A file gives the same result whether it was read under the
 * source's name or the copy's, even with `name: ${COMPOSE_PROJECT_NAME}-data`.
 */
export function nameInCopy({ copy, source }: CopyNames, name: string): string {
  const prefix = [copy, source]
    .flatMap(stack => [`${stack}_`, `${stack}-`])
    .toSorted((a, b) => b.length - a.length)
    .find(each => name.startsWith(each))
  const rest = name.startsWith(`${copy}_`)
    ? name.slice(copy.length + 1)
    : name.slice(prefix?.length)
  return `${copy}_${rest}`
}

/** Like nameInCopy(), for a service or network. */
export function objectNameInCopy(names: CopyNames, name: string): string {
  return shortened(nameInCopy(names, name), OBJECT_NAME_MAX)
}

/** Like nameInCopy(), for a secret or config. */
export function payloadNameInCopy(names: CopyNames, name: string): string {
  const [own, original] = [fileConfigPrefix(names.copy), fileConfigPrefix(names.source)]
  if (name.startsWith(own)) return name
  const renamed = name.startsWith(original)
    ? own + name.slice(original.length)
    : nameInCopy(names, name)
  return shortened(withoutTrailingSeparators(renamed), PAYLOAD_NAME_MAX)
}

/** Returns a service's name without its stack's prefix, which is what `--without` accepts. */
export function serviceKeyOf(stack: string, name: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name
}

/** Expands `{{.Service.Name}}` at the start of a volume's name, which shows whose volume it is. */
export function expandServiceName(service: string, volume: string): string {
  return volume.replace(/^\{\{ *\.Service\.Name *\}\}/, () => service)
}

/** Like serviceKeyOf(), for a service with its name in the source or in the copy. */
export function keyInCopy(names: CopyNames, service: string): string {
  return serviceKeyOf(names.copy, nameInCopy(names, service))
}
