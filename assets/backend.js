// Where the server is. It may have another origin than the pages, or a sub-path.
import { getBackendURL } from "$/utils/state";

// The server's URL without a slash at the end. Call it in the browser only, not while a page is prerendered.
export const backendUrl = () => getBackendURL().href.replace(/\/ping$/, "");
