// The frame of the console: navigation, sign-in, and which view is open.

import { loadUser, readablePrefixes, signIn, signOut, user, userEvents } from './api.js'
import { clusterView } from './cluster.js'
import { dataView, followData, openDataLink } from './data.js'
import { closeDialog } from './dialog.js'
import { h, mount, redraw } from './dom.js'
import { operationsView } from './operations.js'
import { followOverview } from './overview.js'
import { button, errorBox, field } from './widgets.js'

const isAdmin = () => user.permissions.admin
const pages = [
  { hash: '#cluster', title: 'Cluster', allowed: isAdmin, view: clusterView, follow: followOverview },
  {
    hash: '#data', title: 'Data', allowed: () => readablePrefixes().length > 0,
    view: dataView, follow: followData, openLink: openDataLink,
  },
  { hash: '#operations', title: 'Operations', allowed: isAdmin, view: operationsView, follow: followOverview },
  { hash: '#sign-in', title: 'Sign in', allowed: () => user.has_tokens && !user.name, view: signInView },
]
const state = { page: null, stopFollowing: null, token: '', error: null }

const wantedHash = () => location.hash.split('?')[0]

function openPage() {
  const allowed = pages.filter(page => page.allowed())
  const wanted = user.expired ? '#sign-in' : wantedHash()
  state.page = allowed.find(page => page.hash === wanted) ?? allowed[0]
  state.stopFollowing?.()
  // Browsers allow only six connections to a host, so a hidden tab closes its streams.
  state.stopFollowing = document.hidden ? null : state.page?.follow?.()
  document.title = [state.page?.title, 'kvorum'].filter(Boolean).join(' · ')
  redraw()
}

async function attempt(action) {
  state.error = null
  await action().catch(error => { state.error = error })
  redraw()
}

function signInView() {
  if (!isSecureContext) {
    return h('p.box.failure', 'Open this page with https://. Over plain HTTP, others could read your token.')
  }
  function submit() {
    const token = state.token.trim()
    state.token = ''
    return attempt(() => signIn(token))
  }
  return h('form.card.narrow', { onsubmit: submit },
    h('h1', 'Sign in'),
    user.expired && h('p.box.warning',
      'Your sign-in has ended, or this node cannot check it because it is cut off from the majority. ' +
      'Sign in again to continue.'),
    field('Token', state, 'token',
      { type: 'password', required: true, autofocus: true, autocomplete: 'current-password' }),
    h('p', h('button.primary', 'Sign in with this token')),
    h('p.muted', 'You see what the token allows. To get one that allows everything:'),
    h('p', h('code', 'kvorum token create NAME --admin --secret-file FILE')),
    h('p.muted', 'If the cluster has lost its majority, use this token:'),
    h('p', h('code', 'kvorum secret token FILE')))
}

// leave loads the page again, so that no keys or values stay in its memory.
async function leave() {
  await signOut()
  location.reload()
}

function link(page) {
  function onclick() {
    user.expired = false
    if (location.hash === page.hash) openPage()
  }
  return h('a', { href: page.hash, 'aria-current': page === state.page && 'page', onclick }, page.title)
}

mount(document.getElementById('page'), () => [
  h('header',
    h('strong.brand', h('img', { src: '/console/icon.svg', alt: '' }), 'kvorum'),
    h('nav', pages.filter(page => page.allowed()).map(link)),
    user.name && h('span.user', user.name, button('Sign out', () => attempt(leave)))),
  h('main', errorBox(state.error), state.page?.view()),
])

addEventListener('hashchange', () => {
  if (state.page?.openLink && state.page.hash === wantedHash()) state.page.openLink()
  else openPage()
})
document.addEventListener('visibilitychange', openPage)
userEvents.addEventListener('change', () => {
  closeDialog()
  openPage()
})
setInterval(redraw, 1000) // so that the times until keys expire count down
setInterval(() => user.expired && loadUser().catch(() => {}), 5000) // the node may reach a majority again
attempt(loadUser)
