/**
 * The platforms for which the Restream dialog has a preset. Only the node connects to them.
 * @module
 */
/** @import * as API from '../../types/api.js' */

/** @type {Record<string, {label: string, host: string, app: string, keyPlace: string} | undefined>} all use RTMPS */
export const PLATFORMS = {
  youtube: { label: 'YouTube', host: 'a.rtmps.youtube.com', app: 'live2', keyPlace: 'YouTube Studio, under Go live' },
  twitch: { label: 'Twitch', host: 'ingest.global-contribute.live-video.net', app: 'app', keyPlace: 'Twitch’s Creator Dashboard, under Settings → Stream' },
  facebook: { label: 'Facebook', host: 'live-api-s.facebook.com', app: 'rtmp', keyPlace: 'Facebook’s Live Producer' },
  kick: { label: 'Kick', host: 'fa723fc1b171.global-contribute.live-video.net', app: 'app', keyPlace: 'Kick’s Creator Dashboard' },
};

/** @param {API.Remote} destination */
export const destinationLabel = ({ name }) => PLATFORMS[name]?.label ?? name;
