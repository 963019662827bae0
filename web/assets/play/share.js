/**
 * The player's share dialog. Its link and embed code never contain the viewer's own credential.
 * @module
 */
import { InviteDialog } from '../shared/invites.js';
import { embedCode, pageLink } from '../shared/links.js';
import { timeText } from './times.js';
import { $, $input, copyOnClick, parseLocation, setText, show } from '../shared/ui.js';

/** ShareDialog opens from the Share button. */
export class ShareDialog {
  /**
   * @param {object} options
   * @param {import('../shared/adminapi.js').AdminAPI} options.api
   * @param {string} options.base
   * @param {string} options.room
   * @param {() => string} options.publication returns the selected publication, or '' for the program
   * @param {import('../client/player.js').Player} options.player
   */
  constructor({ api, base, room, publication, player }) {
    const dialog = $('share-dialog', HTMLDialogElement);
    const [link, code] = [$input('share-link'), $input('share-code')];
    let moment = new Date();
    const drawLinks = () => {
      const from = $input('share-moment').checked ? moment.toISOString() : '';
      // An audience that is meant for a CDN must not pass on links that open sessions.
      const options = { publication: publication(), mode: parseLocation('').query.get('mode') === 'hls' ? 'hls' : '', from };
      link.value = pageLink(base, 'play', room, options);
      code.value = embedCode(pageLink(base, 'embed', room, options));
    };
    $('share-moment').addEventListener('change', drawLinks);
    $('open-share').addEventListener('click', () => {
      moment = player.position;
      $input('share-moment').checked = player.behind;
      show($('share-moment-field'), player.behind);
      setText($('share-moment-text'), `Start at ${timeText(moment.getTime())}`);
      drawLinks();
      show($('share-with'), typeof navigator.share === 'function');
      dialog.showModal();
      $('copy-link').focus(); // an autofocus attribute would log an error in a frame
    });
    for (const field of [link, code]) field.addEventListener('focus', () => field.select());
    copyOnClick($('copy-link'), () => link.value);
    copyOnClick($('copy-code'), () => code.value);
    $('share-with').addEventListener('click', () => navigator.share({ title: room, url: link.value }).catch(() => {})); // the user may cancel
    $('invite').addEventListener('click', () => {
      dialog.close();
      new InviteDialog({ api, base, room, pages: ['play', 'embed'], viewOnly: true, publication: publication() }).open();
    });
    $('share-close').addEventListener('click', () => dialog.close());
    show($('open-share'), true);
  }

  /** @param {boolean} mayBePrivate the link alone may not be enough @param {boolean} mayInvite */
  setAccess(mayBePrivate, mayInvite) {
    show($('share-note'), mayBePrivate);
    show($('invite'), mayInvite);
  }
}
