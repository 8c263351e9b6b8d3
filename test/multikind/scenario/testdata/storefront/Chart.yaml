apiVersion: v2
name: storefront
description: A release that knows nothing of Tripod
version: 1.0.0
