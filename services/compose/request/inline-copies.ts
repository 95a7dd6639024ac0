// Encodes small project files as configs. The result must stay the same from release to release,
// because a different spec would restart the tasks.
import type { MountInit, Service, ServiceSpecInit } from '../../../proto/index.ts'
import { pathsOverlap } from '../../data/host-path.ts'
import { nameOf } from '../../kinds/object-names.ts'
import { CarriedFiles, type MountsAndConfigs } from '../objects/carried-files.ts'
import { joinMounts, withoutShadowedFiles } from '../objects/covered-files.ts'
import { withReadOnlyOwners } from '../objects/file-owners.ts'
import { type ComposeOptions, mountsOf, type Stack, withContainer } from '../stack.ts'
import { hasDeployedGit, wasDataBecauseOfGit } from './compat.ts'
import { bindsOf, type PathMounts } from './path-mounts.ts'

/** The replacements for bind mounts. */
export type MountCopies = ReadonlyMap<MountInit, MountsAndConfigs>

export class InlineCopies {
  readonly #carried: CarriedFiles
  readonly #deployed: readonly Service[]
  /** Copies that every cluster accepts, by path name. They are the first to get names and space. */
  readonly #basic = new Map<string, MountCopies>()
  /** Copies that the managers must approve, such as writable ones, by path name. */
  readonly #extended = new Map<string, MountCopies>()

  constructor(
    stack: Stack,
    paths: readonly PathMounts[],
    options: ComposeOptions,
    deployed: readonly Service[],
  ) {
    this.#deployed = deployed
    this.#carried = new CarriedFiles(stack.name, options)
    const written = bindsOf(stack).filter(({ mount }) => mount.readOnly !== true)
    for (const path of paths)
      if (!written.some(({ mount }) => pathsOverlap(mount.source ?? '', path.source)))
        this.#add(path, true)
    this.#carried.keepUsed(this.apply(stack, new Set(this.#basic.keys())).services.values())
    for (const path of paths) if (!this.isBasic(path.name)) this.#add(path, false)
  }

  has(name: string): boolean {
    return this.#basic.has(name) || this.#extended.has(name)
  }

  isBasic(name: string): boolean {
    return this.#basic.has(name)
  }

  /** Replaces the mounts of the named paths, and declares their configs. */
  apply(stack: Stack, names: ReadonlySet<string>): Stack {
    const chosen = (all: ReadonlyMap<string, MountCopies>): MountCopies =>
      new Map([...names].flatMap(name => [...(all.get(name) ?? [])]))
    const [basic, extended] = [chosen(this.#basic), chosen(this.#extended)]
    const services = new Map(
      [...stack.services].map(([key, spec]) => [key, withCopies(joined(spec, basic), extended)]),
    )
    const configs = new Map([...stack.configs, ...this.#carried.configsOf(services.values())])
    return { ...stack, services, configs }
  }

  #add({ name, binds }: PathMounts, isBasic: boolean): void {
    const copies = new Map<MountInit, MountsAndConfigs>()
    for (const { service, mount } of binds) {
      const spec = this.#deployed.find(each => nameOf(each) === service)?.spec
      if (isBasic && wasDataBecauseOfGit(mount, spec, this.#carried)) return
      const copy = this.#carried.copyOf(mount, isBasic, !hasDeployedGit(mount, spec))
      if (copy === undefined) return
      copies.set(mount, mount.readOnly ? withReadOnlyOwners(copy, spec?.task?.container) : copy)
    }
    const all = isBasic ? this.#basic : this.#extended
    all.set(name, copies)
  }
}

/** Replaces mounts. A copied file that is mounted inside a copied directory becomes part of it. */
function joined(spec: ServiceSpecInit, copies: MountCopies): ServiceSpecInit {
  if (!mountsOf(spec).some(mount => copies.has(mount))) return spec
  const container = spec.task?.container
  const declared = { configs: container?.configs ?? [], secrets: container?.secrets ?? [] }
  const { mounts, configs } = joinMounts(
    mountsOf(spec).map(mount => copies.get(mount) ?? { mounts: [mount], configs: [] }),
    declared,
  )
  return withContainer(spec, { mounts, configs: [...declared.configs, ...configs] })
}

/** Replaces each mount independently of the others. */
function withCopies(spec: ServiceSpecInit, copies: MountCopies): ServiceSpecInit {
  return withReplacedMounts(spec, mount => {
    const copy = copies.get(mount)
    return copy && withoutShadowedFiles(copy, [spec.task?.container ?? {}])
  })
}

export function withReplacedMounts(
  spec: ServiceSpecInit,
  replace: (mount: MountInit) => MountsAndConfigs | undefined,
): ServiceSpecInit {
  const parts = mountsOf(spec).map(mount => replace(mount) ?? { mounts: [mount], configs: [] })
  return withContainer(spec, {
    mounts: parts.flatMap(part => part.mounts),
    configs: [...(spec.task?.container?.configs ?? []), ...parts.flatMap(part => part.configs)],
  })
}
