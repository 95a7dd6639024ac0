import { join } from 'node:path'
import { defineConfig } from 'vite'

const isSmallModule = (id: string): boolean =>
  !id.includes('node_modules') || id.includes('lucide-preact')

// Builds the console. Managers serve it and set the URLs and headers (see daemon/api/console).
export default defineConfig({
  root: import.meta.dirname,
  publicDir: false,
  logLevel: 'warn',
  build: {
    outDir: '../dist/web',
    emptyOutDir: true,
    target: 'es2024',
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    // The licences of the bundled packages require their notices to be shipped with the code.
    license: { fileName: 'THIRD-PARTY-LICENSES.md' },
    // The limit is raised because the editor and terminal chunks are large. Both are loaded on
    // demand.
    chunkSizeWarningLimit: 1_000,
    // Many small chunks compress poorly, so the first page's modules are kept in one chunk, and so
    // are the modules that other pages share.
    rolldownOptions: {
      output: {
        codeSplitting: {
          groups: [
            { name: 'first', tags: ['$initial'] },
            { name: 'shared', test: isSmallModule, minShareCount: 2 },
          ],
        },
      },
    },
  },
  worker: { format: 'es' },
  resolve: {
    dedupe: ['preact'],
    // The browser bundle includes the enums but not the codecs, because the codecs require Node.js.
    // Importing `v1` fails the build.
    alias: [
      {
        find: /^.*\/proto\/index\.ts$/,
        replacement: join(import.meta.dirname, '../proto/gen/types.js'),
      },
    ],
  },
})
