import { resolve } from 'node:path'
import { buildSync } from 'esbuild'

/** Bundles one of the daemon's helper programs, which is much faster than a full build. */
export function bundleHelper(entry: string, outfile: string): void {
  buildSync({
    entryPoints: [resolve(import.meta.dirname, '../../daemon', entry)],
    outfile,
    bundle: true,
    platform: 'node',
    ...(!outfile.endsWith('.cjs') && {
      format: 'esm',
      banner: {
        js: "const require = (await import('node:module')).createRequire(process.execPath)",
      },
    }),
  })
}
