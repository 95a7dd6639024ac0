import type { FileOwner, PrivateFiles } from '../../runtime/private-files.ts'

/** An in-memory implementation of PrivateFiles. */
export class MemoryPrivateFiles implements PrivateFiles {
  readonly files = new Map<string, { readonly data: Uint8Array; readonly owner: FileOwner }>()
  readonly directories = new Map<string, FileOwner>()
  readonly links = new Map<string, string>()
  readonly mounted = new Set<string>()

  async mount(dir: string): Promise<void> {
    this.mounted.add(dir)
  }

  async write(path: string, data: Uint8Array | string, owner: FileOwner): Promise<void> {
    const bytes = typeof data === 'string' ? new TextEncoder().encode(data) : data.slice()
    this.files.set(path, { data: bytes, owner })
  }

  async open(): Promise<void> {}

  async makeDirectory(dir: string, owner: FileOwner): Promise<void> {
    this.directories.set(dir, owner)
  }

  async link(path: string, target: string): Promise<void> {
    this.links.set(path, target)
  }

  async list(dir: string): Promise<readonly string[]> {
    const paths = [...this.files.keys(), ...this.directories.keys(), ...this.links.keys()]
    const inside = paths.filter(path => path.startsWith(`${dir}/`))
    return [...new Set(inside.map(path => path.slice(dir.length + 1).split('/')[0] ?? ''))]
  }

  async remove(path: string): Promise<void> {
    for (const entries of [this.files, this.directories, this.links])
      for (const name of entries.keys())
        if (name === path || name.startsWith(`${path}/`)) entries.delete(name)
  }
}
