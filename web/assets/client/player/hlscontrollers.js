/**
 * Corrects which segment of a stored playlist hls.js loads next.
 * @module
 */
/** @import { default as Hls, HlsConfig, LevelDetails, MediaFragment } from 'hls.js' */

const MAX_KEYFRAME_AGE_S = 600; // as at the start of a playlist

/** Reports whether the node has marked a segment as not beginning with a keyframe. @param {MediaFragment} segment */
const isDependent = (segment) => segment.tagList.some(([name]) => name === 'SLUICE-DEPENDENT');

/**
 * Returns the next segment on the way from a keyframe to the wanted one. The browser drops frames that are not appended
 * in one run from their keyframe, and hls.js 1.7 does not look back from a segment that has none.
 * @param {MediaFragment} wanted @param {MediaFragment | null} appended the latest @param {LevelDetails} playlist
 */
function firstNeeded(wanted, appended, { fragments, startSN }) {
  for (let i = wanted.sn - startSN; fragments[i]?.start > wanted.start - MAX_KEYFRAME_AGE_S; i--) {
    const segment = fragments[i];
    const continues = appended?.level === segment.level && appended.sn === segment.sn - 1;
    if (continues || !isDependent(segment)) return segment;
  }
  return wanted;
}

/** @param {HlsConfig['streamController']} Controller */
function extend(Controller) {
  return class extends Controller {
    /** @param {number} position @param {LevelDetails} playlist */
    getNextFragment(position, playlist) {
      // For a position before a growing playlist, however slightly, hls.js would load the live edge.
      const wanted = super.getNextFragment(Math.max(position, playlist.fragmentStart), playlist);
      const needed = wanted && firstNeeded(wanted, this.fragPrevious, playlist);
      if (needed && needed !== wanted) this.fragmentTracker.removeFragment(needed); // it may be buffered already
      return needed;
    }
  };
}

/** Returns the settings that replace the stream controllers which a build of hls.js has. @param {typeof Hls} Library @returns {Partial<HlsConfig>} */
export function storedControllers({ DefaultConfig }) {
  const names = /** @type {'streamController'[]} */ (['streamController', 'audioStreamController']); // they share getNextFragment
  return Object.fromEntries(names.filter((name) => DefaultConfig[name]).map((name) => [name, extend(DefaultConfig[name])]));
}
