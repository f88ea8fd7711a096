//! The macro `messages!`: from a list of fields to a structure that is written and read.
//!
//! Used by the files beside this one; `mod.rs` describes what it takes.

/// The first expression: the one that a field declares, or else the default.
macro_rules! first {
    ($first:expr $(, $other:expr)*) => {
        $first
    };
}

macro_rules! structure {
    ($(#[$doc:meta])* $name:ident {
        $($(#[$field_doc:meta])* $field:ident: $kind:ty
            $([$versions:pat])? $(as tag $tag:tt)? $(= $default:expr)?),* $(,)?
    }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq)]
        #[allow(clippy::struct_field_names, clippy::struct_excessive_bools, reason = "Kafka's")]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $kind,)*
        }

        const _: () = {
            use $crate::messages::declare::first;
            use $crate::messages::field::{Field, Framing, Reader, Writer};

            impl Default for $name {
                fn default() -> Self {
                    Self { $($field: first!($($default,)? Default::default()),)* }
                }
            }

            impl Field for $name {
                const FRAMING: Framing = Framing::Structure;

                fn write(&self, out: &mut Writer) {
                    let mut tagged: Vec<(i32, &dyn $crate::messages::field::Written)> =
                        Vec::new();
                    $(if first!($(matches!(out.version, $versions),)? true) {
                        if let Some(tag) = const { first!($(Some($tag),)? None::<i32>) } {
                            let default: $kind = first!($($default,)? Default::default());
                            if self.$field != default {
                                tagged.push((tag, &self.$field));
                            }
                        } else {
                            self.$field.write(out);
                        }
                    })*
                    out.tagged(&tagged);
                }

                fn read(&mut self, input: &mut Reader) {
                    $(if const { first!($(Some($tag),)? None::<i32>).is_none() }
                        && first!($(matches!(input.version, $versions),)? true)
                    {
                        self.$field.read(input);
                    })*
                    input.tagged(&mut |tag, input| {
                        $(if const { first!($(Some($tag),)? None::<i32>) } == Some(tag)
                            && first!($(matches!(input.version, $versions),)? true)
                        {
                            self.$field.read(input);
                        })*
                    });
                }

                #[cfg(test)]
                fn fill(&mut self, version: i16, count: &mut u8) {
                    $(if first!($(matches!(version, $versions),)? true) {
                        self.$field.fill(version, count);
                    })*
                }
            }
        };
    };
}

/// The codec's traits for a request or a response. `$header` is its header's version in the
/// first flexible version and before it.
macro_rules! body {
    ($name:ident, $min:literal..=$max:literal, $flexible:literal, $header:expr) => {
        const _: () = {
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{
                Decodable, Encodable, HeaderVersion, Message, VersionRange,
            };
            use $crate::messages::field::{self, Body};

            impl Body for $name {
                const FLEXIBLE_FROM: i16 = $flexible;
            }

            impl Message for $name {
                const VERSIONS: VersionRange = VersionRange { min: $min, max: $max };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $name {
                fn header_version(version: i16) -> i16 {
                    let (flexible, before) = $header;
                    if version >= $flexible { flexible } else { before }
                }
            }

            impl Encodable for $name {
                fn encode<B: ByteBufMut>(&self, out: &mut B, version: i16) -> anyhow::Result<()> {
                    // A buffer without room takes these bytes over, and copies nothing.
                    out.put(self.encoded(version)?);
                    Ok(())
                }

                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    Ok(self.encoded(version)?.len())
                }
            }

            impl Decodable for $name {
                fn decode<B: ByteBuf>(input: &mut B, version: i16) -> anyhow::Result<Self> {
                    let mut body = Self::default();
                    let all = input.peek_bytes(0..input.remaining());
                    let read = &mut |reader: &mut _| field::Field::read(&mut body, reader);
                    input.advance(field::decode(read, all, version, Self::VERSIONS, $flexible)?);
                    Ok(body)
                }
            }
        };
    };
}

macro_rules! messages {
    (
        api $api:ident, versions $min:literal..=$max:literal, flexible from $flexible:literal
            $(, older in the $codec:ident)?;
        $(#[$request_doc:meta])* request $request:ident $request_fields:tt
        $(#[$response_doc:meta])* response $response:ident $response_fields:tt
        $($(#[$doc:meta])* struct $name:ident $fields:tt)*
    ) => {
        use $crate::ApiKey;
        use $crate::messages::declare::{body, structure};

        #[allow(dead_code, reason = "old messages and those of tests are in no list")]
        pub(super) const KEY: ApiKey = ApiKey::$api;

        structure!($(#[$request_doc])* $request $request_fields);
        structure!($(#[$response_doc])* $response $response_fields);
        $(structure!($(#[$doc])* $name $fields);)*

        body!($request, $min..=$max, $flexible, (2, 1));
        // Who asks for versions cannot know yet which header it may expect (KIP-511).
        body!($response, $min..=$max, $flexible, {
            (i16::from(ApiKey::$api != ApiKey::ApiVersions), 0)
        });

        impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = ApiKey::$api as i16;
            type Response = $response;
        }

        #[test]
        fn the_messages_match_their_grammars() {
            $crate::messages::checks::against_grammar::<$request>();
            $crate::messages::checks::against_response_grammar::<$request>();
        }

        #[test]
        fn what_is_written_is_read() {
            $crate::messages::checks::round_trip::<$request>();
            $crate::messages::checks::round_trip::<$response>();
        }

        $(
            #[test]
            fn older_versions_are_the_codecs() {
                use kafka_protocol::messages as $codec;
                use $crate::messages::checks::against_codec;
                against_codec::<$request, $codec::$request>();
                against_codec::<$response, $codec::$response>();
            }
        )?
    };
}

pub(super) use {body, first, messages, structure};
