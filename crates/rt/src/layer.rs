//! Tower boilerplate for layers that wrap the response future of each gRPC call.

use std::pin::Pin;

/// The response to a call, or the error of the service inside the layer.
pub(crate) type CallResult<E> = Result<http::Response<tonic::body::Body>, E>;

/// A boxed future of a [`CallResult`].
pub(crate) type CallFuture<E> = Pin<Box<dyn Future<Output = CallResult<E>> + Send>>;

/// Makes `$layer` a tower layer, and defines its `$service`, which passes each call to `$layer::wrap(path, future)`.
/// This is a macro because each service is a public type of its own.
macro_rules! wrapping_layer {
    ($layer:ident, $service:ident) => {
        #[doc = concat!("A service inside the layer [`", stringify!($layer), "`].")]
        #[derive(Clone, Debug)]
        pub struct $service<S> {
            layer: $layer,
            inner: S,
        }

        impl<S> tower::Layer<S> for $layer {
            type Service = $service<S>;

            fn layer(&self, inner: S) -> $service<S> {
                $service { layer: self.clone(), inner }
            }
        }

        impl<S, B> tower::Service<http::Request<B>> for $service<S>
        where
            S: tower::Service<http::Request<B>, Response = http::Response<tonic::body::Body>>,
            S::Future: Send + 'static,
        {
            type Response = S::Response;
            type Error = S::Error;
            type Future =
                std::pin::Pin<Box<dyn Future<Output = Result<S::Response, S::Error>> + Send>>;

            fn poll_ready(
                &mut self,
                cx: &mut std::task::Context<'_>,
            ) -> std::task::Poll<Result<(), S::Error>> {
                self.inner.poll_ready(cx)
            }

            fn call(&mut self, request: http::Request<B>) -> Self::Future {
                self.layer.wrap(request.uri().path().to_owned(), self.inner.call(request))
            }
        }
    };
}

pub(crate) use wrapping_layer;
