// Goal: the site's pages and sidebar are derived correctly from the repository's files.
// Method: convert small repositories in temporary directories.
import t from 'tap'
import { sidebarOf, siteSources } from './pages.ts'

t.test('linked files and directories outside docs/ become pages', async t => {
  const root = t.testdir({
    'README.md': '[manual](docs/README.md#start) [other](https://example.com/a.md)',
    docs: {
      'README.md': '[`readme`](../README.md) [examples](../examples/) ![map](map.svg)',
      'map.svg': '<svg/>',
    },
    examples: { 'shop.yml': '# ``` [a](b)\n' },
    'unlinked.md': '',
  })
  t.strictSame(Object.fromEntries(siteSources(root)), {
    'index.md':
      '[`readme`](./repository/README.md) [examples](./repository/examples.md) ![map](./map.svg)',
    'map.svg': Buffer.from('<svg/>'),
    'repository/README.md': '[manual](./../index.md#start) [other](https://example.com/a.md)',
    'repository/examples.md': '# examples/\n\n- [shop.yml](./examples/shop.yml.md)\n',
    'repository/examples/shop.yml.md': '# examples/shop.yml\n\n````yaml\n# ``` [a](b)\n````\n',
  })
})

t.test('comments are removed, except in code', async t => {
  const code = '`<!-- a --> [b](c)`\n```\n<!-- d --> [e](f)\n```\n'
  const root = t.testdir({ docs: { 'a.md': `<!-- test: power cut -->\n${code}` } })
  t.equal(siteSources(root).get('a.md'), `\n${code}`)
})

t.test('all broken links are reported', async t => {
  const root = t.testdir({ docs: { 'a.md': '[b](b.md) [outside](../..)' } })
  t.throws(() => siteSources(root), {
    message: 'links to missing files:\n  docs/a.md: b.md\n  docs/a.md: ../..',
  })
})

t.test('the sidebar has the first link of each list item in the index', async t => {
  const index = '# Manual\n[a](a.md)\n\n## Start\n- [B](b.md): see [c](c.md)\n- [D](../D.md)\n'
  t.strictSame(sidebarOf(index, ['docs/b.md', 'docs/c.md']), [
    {
      text: 'Start',
      collapsed: false,
      items: [
        { text: 'B', link: '/b.md' },
        { text: 'D', link: '/repository/D.md' },
      ],
    },
  ])
})

t.test('the sidebar nests the pages of a directory below the page with its name', async t => {
  const [section] = sidebarOf('## Start\n- [B](b.md)\n', [
    'docs/b.md',
    'docs/b/c.md',
    'docs/d/e.md',
  ])
  t.strictSame(section?.items, [
    { text: 'B', link: '/b.md', collapsed: true, items: [{ text: 'c', link: '/b/c.md' }] },
  ])
})
