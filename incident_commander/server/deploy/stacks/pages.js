// The CloudFront function that finds the file of a page.
function handler(event) {
  var request = event.request;
  var path = request.uri.replace(/\/+$/, "");
  if (path.startsWith("/ops/incidents/")) {
    request.uri = "/404.html"; // it shows any route
  } else if (!/\.[^/]*$/.test(path)) {
    request.uri = path + "/index.html";
  }
  return request;
}
