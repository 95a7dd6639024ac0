// Goal: a build of a Git link uses only its checkout, and is repeated when an input changes.
// Method: parses Compose files in a directory that stands for a checkout, next to a marker file.
import { chmodSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { guardBuild } from '../../../cli/git-deploy/build-guard.ts'
import type { CommandContext } from '../../../cli/context.ts'
import { CheckoutFiles } from '../../../cli/git-deploy/checkout.ts'
import { IgnoreRules } from '../../../cli/stack/inputs/dockerignore.ts'
import { InputReader } from '../../../cli/stack/inputs/read.ts'
import { contextSourcesOf } from '../../../cli/stack/dockerfile.ts'
import { parseProject } from '../../../services/compose/parse.ts'
import type { ComposeBuild, Stack } from '../../../services/compose/stack.ts'

const POINTER = `version https://git-lfs.github.com/spec/v1\noid sha256:${'0'.repeat(64)}\nsize 9\n`

function checkout(t: Test): CheckoutFiles {
  const base = realpathSync(t.testdir({ marker: 'outside', shop: { key: '', theme: {} } }))
  symlinkSync('..', join(base, 'shop/up'))
  symlinkSync('loop', join(base, 'shop/loop'))
  return new CheckoutFiles(join(base, 'shop'), [
    { kind: 'submodule', path: 'theme', reason: 'gone' },
  ])
}

function write({ root }: CheckoutFiles, path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), text)
}

function buildOf({ root }: CheckoutFiles, section: string): ComposeBuild {
  const fileName = `${root}/compose.yml`
  const text = `services: { web: { build: { ${section} } } }
secrets: { key: { file: key }, set: { environment: PATH }, linked: { file: up/marker } }`
  const options = { fileName, projectName: 'shop', env: { PATH: 'value' } }
  const [build] = parseProject([{ fileName, text }], {
    ...options,
    readFile: () => Buffer.from('a'),
  }).stack.builds
  if (!build) throw new Error('the file has no build')
  return build
}

/** @returns undefined if the link cannot tell whether the inputs have changed */
async function inputsDigest(
  build: ComposeBuild,
  files: CheckoutFiles,
  bases: readonly string[],
): Promise<string | undefined> {
  const stack = { builds: [build] } as unknown as Stack
  const context = { attempt: { files }, env: {}, interrupt: new AbortController().signal }
  const { digest, isComplete } = await new InputReader(
    context as unknown as CommandContext,
    stack,
  ).read(build, new Map(bases.map(base => [base, { digest: base, isComplete: true }])))
  return isComplete ? digest : undefined
}

t.test('rejects every way for a build to use something outside the checkout', async t => {
  const files = checkout(t)
  const outside = /outside the repository/
  for (const [section, error] of [
    ['context: ..', outside],
    ['context: up', outside],
    ['dockerfile: up/marker', outside],
    ['dockerfile: ../marker', outside],
    ['secrets: [linked]', outside],
    ['secrets: [{ source: key, target: "a,src=../marker" }]', /secret .* is not supported/],
    ['ssh: [default]', /SSH agent/],
    ['ssh: ["id=key,up/marker"]', outside],
    ['additional_contexts: { a: up }', outside],
    ['additional_contexts: { a: "oci-layout://up" }', /not supported/],
    ['cache_from: ["type=local,src=up"]', /not supported/],
    ['cache_to: ["type=local,dest=up"]', /not supported/],
    ['context: theme', /theme is a Git submodule/],
  ] as const)
    t.throws(() => guardBuild(buildOf(files, section), files), error, section)
  const unset = { ...buildOf(files, ''), flags: ['--secret', 'id=a,env=DOCKER_CONFIG'] }
  t.throws(() => guardBuild(unset, files), /"DOCKER_CONFIG" variable .* is not set/)
  const allowed = `secrets: [key, set], ssh: [id=key], cache_from: [registry.test/web:cache],
    no_cache: true, args: { A: b }, additional_contexts: { base: "docker-image://base" }`
  t.doesNotThrow(() => guardBuild(buildOf(files, allowed), files))
})

t.test('the digest covers the inputs of a build, and nothing else', async t => {
  const files = checkout(t)
  write(files, 'Dockerfile', 'FROM base\nCOPY src page /app/\n')
  write(files, '.dockerignore', 'docs\n!docs/api\n')
  write(files, 'LICENSE', 'one')
  symlinkSync('LICENSE', join(files.root, 'page'))
  const digest = (section = '', bases: readonly string[] = []): Promise<string | undefined> =>
    inputsDigest(buildOf(files, section), files, bases)
  for (const [path, counts] of [
    ['README.md', false],
    ['compose.yml', false],
    ['docs/guide.md', false],
    ['docs/api/index.md', true],
    ['src/README.md', true],
    ['LICENSE', true],
    ['for-onbuild.txt', true],
  ] as const) {
    const before = await digest()
    write(files, path, 'two')
    t.equal((await digest()) !== before, counts, path)
  }
  const plain = await digest()
  t.not(await digest('args: { A: b }'), plain)
  t.not(await digest('', ['base']), plain)
  t.equal(await digest('context: "https://git.test/web.git"'), undefined)
  chmodSync(join(files.root, 'src/README.md'), 0o755)
  t.not(await digest(), plain)
})

t.test('an unfetched submodule or an LFS pointer fails only the builds that copy it', async t => {
  const files = checkout(t)
  write(files, 'media/logo.png', POINTER)
  const digest = (source: string): Promise<unknown> =>
    inputsDigest(buildOf(files, `dockerfile_inline: "FROM base\\nCOPY ${source} /"`), files, [])
  await t.resolves(digest('key'))
  await t.rejects(digest('media'), /media\/logo.png is stored in Git LFS/)
  await t.rejects(digest('theme/style.css'), /theme is a Git submodule/)
  await t.rejects(digest('.'), /Git submodule|Git LFS/)
  write(files, '.dockerignore', 'theme\n**/*.png\n')
  await t.resolves(digest('.'))
})

t.test('reads .dockerignore as Docker does', async t => {
  for (const [text, path, isIgnored] of [
    ['*.md', 'a.md', true],
    ['*.md', 'docs/a.md', false],
    ['**/*.md', 'docs/a.md', true],
    ['**.md', 'docs/a.md', true],
    ['a**b', 'axb', false],
    ['\uFEFF /docs/ \r\n', 'docs/a', true],
    ['docs/**', 'docs/a/b', true],
    ['# docs\n.\n../docs', 'docs', false],
    ['*\n!src', 'src/a', false],
    ['file[0-9].?', 'file1.c', true],
    ['a.b', 'axb', false],
  ] as const)
    t.equal(new IgnoreRules(text).excludes(path), isIgnored, `${JSON.stringify(text)} and ${path}`)
})

t.test('finds the paths that a Dockerfile uses', async t => {
  for (const [text, sources] of [
    ['copy --chown=1 a b/*.js /app/\nCOPY --from=build /out /', ['a', 'b/*.js']],
    ['COPY $DIR /\nADD ["a","/"]', ['.', '.']],
    ['COPY <<EOF /a\nCOPY b /\nEOF', []],
    ['RUN --mount=type=cache,target=/c --mount=source=go.mod,target=/m make', ['go.mod']],
    ['RUN --mount=type=bind,target=/src make', ['.']],
  ] as const)
    t.same(contextSourcesOf(text), sources, text)
})
